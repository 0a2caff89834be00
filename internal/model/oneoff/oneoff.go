// SPDX-License-Identifier: BSD-2-Clause

// Package oneoff has the protocol of `satl service run`. A one-off command runs in a container that is made like
// a task of a service, but belongs to a connection: from the client, through a manager, to a node. The container is
// removed when that connection ends. The store has no task for it, so rollouts and diagnoses never see it.
package oneoff

import (
	"context"
	"encoding/json"
	"errors"
	"io"

	"github.com/docker/docker/api/types/swarm"
	"github.com/moby/swarmkit/v2/api"
)

// Request is the body of POST /satl/v1/services/{id}/run. Empty fields leave the service's settings unchanged.
type Request struct {
	Command    []string
	Entrypoint []string // [""] removes the entrypoint
	Env        []string // added to the service's
	User       string
	Dir        string
	Terminal   *Size // nil: the command gets no terminal
	NoInit     bool  // the command is the container's first process

	Slot uint64 // the replica whose data the command gets
	Node string // where it runs, by name or ID

	// Spec replaces the settings of the service with its name, which need not exist. The path then has "-" for the service.
	Spec *swarm.ServiceSpec `json:",omitempty"`
}

// FromSpec stands for the service in the path of a Request with a Spec. Earlier releases would ignore the
// Spec, but answer "not found" to this name.
const FromSpec = "-"

// Size is the size of a terminal, in characters.
type Size struct{ Rows, Columns uint16 }

// Exit is how a command has ended.
type Exit struct {
	Code  int
	Error string `json:",omitempty"` // why it has not run to its end, or its output is incomplete
}

// CodeFailed is the exit code if satld has failed rather than the command, as in `docker run`.
const CodeFailed = 125

// Order has all that a node needs to create the container.
type Order struct {
	Request Request
	Task    Task
	Secrets []api.Secret
	Configs []api.Config
}

// Task is the task that a container is modeled on. It is not in the store.
type Task struct{ *api.Task }

// MarshalJSON implements json.Marshaler. It uses protobuf, because JSON cannot decode a task's oneof fields.
func (t Task) MarshalJSON() ([]byte, error) {
	data, err := t.Marshal()
	if err != nil {
		return nil, err
	}
	return json.Marshal(data)
}

// UnmarshalJSON implements json.Unmarshaler.
func (t *Task) UnmarshalJSON(text []byte) error {
	var data []byte
	if err := json.Unmarshal(text, &data); err != nil {
		return err
	}
	t.Task = new(api.Task)
	return t.Unmarshal(data)
}

// ErrNoImage means that a node lacks the image of an order, and cannot get it by itself.
var ErrNoImage = errors.New("the image is not available")

// Container is the container of a one-off command on this node.
type Container interface {
	// Start starts the command, and returns nil if it runs.
	Start(ctx context.Context) *Exit
	// Wait copies the command's streams until it has ended. Only io.EOF from stdin ends the command's input.
	Wait(ctx context.Context, stdin io.Reader, stdout, stderr io.Writer) Exit
	// Signal and Resize do nothing once the command has ended.
	Signal(ctx context.Context, name string) error
	Resize(ctx context.Context, size Size)
	// Remove stops the command if it still runs, and removes the container. It must be called once.
	Remove()
}
