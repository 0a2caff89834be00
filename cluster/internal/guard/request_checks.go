// SPDX-License-Identifier: BSD-2-Clause

package guard

import (
	"crypto/ecdsa"
	"crypto/x509"
	"encoding/pem"
	"time"

	gogotypes "github.com/gogo/protobuf/types"
	"github.com/moby/swarmkit/v2/api"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

const (
	// maxDescription bounds a node's description, in bytes. All managers store
	// it. A usual one has 1 KiB.
	maxDescription = 256 << 10
	// maxStatus bounds the status of one task, in bytes.
	maxStatus = 256 << 10
)

// checkDescription checks a node's description of itself. nil means that it is
// unchanged.
func checkDescription(d *api.NodeDescription) error {
	switch {
	case d == nil:
		return nil
	case d.Size() > maxDescription:
		return invalid("the node's description has %d bytes, more than %d", d.Size(), maxDescription)
	case d.Engine == nil || d.Platform == nil || d.Resources == nil:
		return invalid("the node's description lacks its engine, platform or resources")
	case len(d.Resources.Generic) > 0:
		// The scheduler dereferences nil on some of them. No service can
		// request any.
		return invalid("generic resources are not supported")
	case len(d.CSIInfo) > 0:
		return invalid("CSI plugins are not supported")
	}
	return nil
}

// checkStatuses checks a node's report about the state of its tasks.
func checkStatuses(updates []*api.UpdateTaskStatusRequest_TaskStatusUpdate) error {
	for _, u := range updates {
		if u.Status == nil {
			continue // SwarmKit skips it
		}
		if u.Status.Size() > maxStatus {
			return invalid("the status of task %s has %d bytes, more than %d", u.TaskID, u.Status.Size(), maxStatus)
		}
		if _, known := api.TaskState_name[int32(u.Status.State)]; !known {
			return invalid("task %s has the unknown state %d", u.TaskID, u.Status.State)
		}
		if u.Status.Timestamp == nil {
			continue
		}
		if _, err := gogotypes.TimestampFromProto(u.Status.Timestamp); err != nil {
			return invalid("the status of task %s: %v", u.TaskID, err)
		}
	}
	return nil
}

// checkCertificateRequest checks a request for a certificate. It must be signed
// with its own key, which must be of the kind that nodes create.
func checkCertificateRequest(r *api.IssueNodeCertificateRequest) error {
	if _, known := api.NodeSpec_Availability_name[int32(r.Availability)]; !known {
		return invalid("unknown availability %d", r.Availability)
	}
	block, _ := pem.Decode(r.CSR)
	if block == nil {
		return invalid("the certificate request is not in PEM format")
	}
	csr, err := x509.ParseCertificateRequest(block.Bytes)
	if err != nil {
		return invalid("decode the certificate request: %v", err)
	}
	if _, ok := csr.PublicKey.(*ecdsa.PublicKey); !ok {
		return invalid("the certificate request has a %v key: want ECDSA", csr.PublicKeyAlgorithm)
	}
	if err := csr.CheckSignature(); err != nil {
		return invalid("verify the certificate request: %v", err)
	}
	return nil
}

// invalid returns an error with codes.InvalidArgument.
func invalid(format string, args ...any) error {
	return status.Errorf(codes.InvalidArgument, format, args...)
}

// MinHeartbeat is the shortest heartbeat period that a cluster may have. With a shorter
// one, SwarmKit's dispatcher considers nodes lost before they can answer, and panics if
// that happens while it starts.
const MinHeartbeat = time.Second

// CheckHeartbeat returns an error for a heartbeat period that nodes could not keep. No period
// means SwarmKit's default.
func CheckHeartbeat(spec *api.ClusterSpec) error {
	period := spec.Dispatcher.HeartbeatPeriod
	if period == nil {
		return nil
	}
	if d, err := gogotypes.DurationFromProto(period); err != nil || d < MinHeartbeat {
		return status.Errorf(codes.InvalidArgument, "the dispatcher's heartbeat period must be at least %v", MinHeartbeat)
	}
	return nil
}
