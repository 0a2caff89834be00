// SPDX-License-Identifier: BSD-2-Clause

// Package failures keeps the reports on why tasks of rollouts failed. They are SwarmKit resources
// of one kind, under the task's ID, so that all managers have them.
package failures

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/containerd/errdefs"
	gogotypes "github.com/gogo/protobuf/types"
	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/internal/store/limits"
	"satld/internal/store/records"
	"satld/internal/store/storepeek"
	"satld/orchestrator"
)

const (
	reportKind = "satl.report"
	reportType = "satl.report/v1"

	reportService = "satl.report.service"
	reportVersion = "satl.report.version"
	reportSlot    = "satl.report.slot"
	reportNode    = "satl.report.node"
	reportImage   = "satl.report.image"
)

// Limits for the reports of one service. A version's first reports are kept and
// later ones dropped, so that a crash loop does not write to raft's log.
const (
	maxReportVersions    = 10
	maxReportsPerVersion = 10
	// maxReport bounds one report, in bytes. It has up to 4096 bytes of console
	// output and 512 of a response body, both escaped, and some text.
	maxReport = 64 << 10
	// maxSweep is how many reports one transaction sweeps.
	maxSweep = 100
)

// Report says why a task of a rollout failed.
type Report struct {
	TaskID    string
	ServiceID string
	NodeID    string
	Slot      uint64
	Version   uint64 // of the service's spec: Task.SpecVersion
	Image     string
	At        time.Time       // when it was stored
	Payload   json.RawMessage // what the node wrote
}

// Keep stores the report of a task. A second report of the same task changes nothing.
func Keep(s *store.MemoryStore, taskID string, report []byte) error {
	switch {
	case len(report) > maxReport:
		return errdefs.ErrInvalidArgument.WithMessage(fmt.Sprintf("the report has %d bytes, more than %d", len(report), maxReport))
	case !json.Valid(report):
		return errdefs.ErrInvalidArgument.WithMessage("the report is not JSON")
	}
	return s.Update(func(tx store.Tx) error {
		t := store.GetTask(tx, taskID)
		if t == nil {
			return errdefs.ErrNotFound.WithMessage("no such task")
		}
		kept, err := Of(tx, t.ServiceID)
		if err != nil {
			return err
		}
		drop, write := planReport(kept, taskID, specVersion(t))
		if !write {
			return nil
		}
		for _, id := range drop {
			if err := store.DeleteResource(tx, id); err != nil {
				return err
			}
		}
		added := newResource(t, report)
		if err := sweepReports(tx, limits.Stored(added)); err != nil {
			return err
		}
		if err := records.RegisterKind(tx, reportKind, "why tasks of rollouts failed"); err != nil {
			return err
		}
		return store.CreateResource(tx, added)
	})
}

// planReport decides whether to write a task's report, and which other reports to delete. kept
// are the service's reports, oldest version first.
func planReport(kept []Report, taskID string, version uint64) (drop []string, write bool) {
	versions := map[uint64]int{version: 0}
	for _, r := range kept {
		if r.TaskID == taskID {
			return nil, false
		}
		versions[r.Version]++
	}
	if versions[version] >= maxReportsPerVersion {
		return nil, false
	}
	newest := slices.Sorted(maps.Keys(versions))
	newest = newest[max(0, len(newest)-maxReportVersions):]
	if version < newest[0] {
		return nil, false
	}
	for _, r := range kept {
		if r.Version < newest[0] {
			drop = append(drop, r.TaskID)
		}
	}
	return drop, true
}

// sweepReports removes the oldest reports that leave no room for added bytes, and those of services
// that no longer exist. These remain if the leader stops after it has removed a service and before
// it has removed the reports.
func sweepReports(tx store.Tx, added int64) error {
	all := storepeek.Resources(tx, reportKind)
	slices.SortFunc(all, func(a, b *api.Resource) int { return cmp.Compare(b.Meta.Version.Index, a.Meta.Version.Index) })
	size, swept := added, 0
	for _, r := range all { // newest first
		if storepeek.Service(tx, r.Annotations.Labels[reportService]) != nil {
			if size += limits.Stored(r); size <= limits.Reports.Bytes {
				continue
			}
		}
		if err := store.DeleteResource(tx, r.ID); err != nil {
			return err
		}
		if swept++; swept == maxSweep {
			break
		}
	}
	return nil
}

// Drop removes the reports of a service.
func Drop(s *store.MemoryStore, serviceID string) error {
	return s.Update(func(tx store.Tx) error {
		kept, err := Of(tx, serviceID)
		if err != nil {
			return err
		}
		for _, r := range kept {
			if err := store.DeleteResource(tx, r.TaskID); err != nil {
				return err
			}
		}
		return nil
	})
}

func newResource(t *api.Task, report []byte) *api.Resource {
	labels := map[string]string{
		reportService: t.ServiceID,
		reportVersion: strconv.FormatUint(specVersion(t), 10),
		reportSlot:    strconv.FormatUint(t.Slot, 10),
		reportNode:    t.NodeID,
	}
	if c := t.Spec.GetContainer(); c != nil {
		labels[reportImage] = c.Image
	}
	return &api.Resource{
		ID: t.ID, Kind: reportKind,
		Annotations: api.Annotations{Name: reportKind + "." + t.ID, Labels: labels},
		Payload:     &gogotypes.Any{TypeUrl: reportType, Value: report},
	}
}

// specVersion returns the version of the service's spec that a task was made
// from; 0 is the first.
func specVersion(t *api.Task) uint64 {
	if v := orchestrator.SpecVersion(t); v != nil {
		return v.Index
	}
	return 0
}

// Of returns the reports of a service, or for "" those of all, oldest version first. Their payloads must
// not be modified.
func Of(tx store.ReadTx, serviceID string) ([]Report, error) {
	var out []Report
	for _, r := range storepeek.Resources(tx, reportKind) {
		labels := r.Annotations.Labels
		if serviceID != "" && labels[reportService] != serviceID || r.Payload == nil {
			continue
		}
		report := Report{TaskID: r.ID, ServiceID: labels[reportService], NodeID: labels[reportNode], Image: labels[reportImage], Payload: r.Payload.Value}
		var errs [3]error
		report.Version, errs[0] = strconv.ParseUint(labels[reportVersion], 10, 64)
		report.Slot, errs[1] = strconv.ParseUint(labels[reportSlot], 10, 64)
		report.At, errs[2] = gogotypes.TimestampFromProto(r.Meta.CreatedAt)
		if err := errors.Join(errs[:]...); err != nil {
			return nil, fmt.Errorf("report of task %s: %w", r.ID, err)
		}
		out = append(out, report)
	}
	slices.SortFunc(out, func(a, b Report) int {
		return cmp.Or(cmp.Compare(a.Version, b.Version), a.At.Compare(b.At), strings.Compare(a.TaskID, b.TaskID))
	})
	return out, nil
}
