// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"sync"

	"github.com/moby/swarmkit/v2/agent/configs"
	"github.com/moby/swarmkit/v2/agent/exec"
	"github.com/moby/swarmkit/v2/agent/secrets"
	"github.com/moby/swarmkit/v2/api"
	"golang.org/x/sync/semaphore"

	storelimits "satld/internal/store/limits"
	"satld/internal/util/loop"
)

// dependencies holds the secrets and configs that the cluster sent to this node for its tasks.
// They are only in memory: a new daemon has none until a manager sends them.
type dependencies struct {
	mu      sync.Mutex // guards the fields below, and reads of several secrets and configs
	secrets secretReceiver
	configs configReceiver
	sent    bool // a manager has sent the full set
	changed loop.Signal

	expanding *semaphore.Weighted // the bytes that starting tasks may hold in expanded templates
}

func newDependencies() *dependencies {
	d := &dependencies{expanding: semaphore.NewWeighted(storelimits.TaskFiles.Bytes)}
	allSecrets, allConfigs := secrets.NewManager(), configs.NewManager()
	d.secrets = secretReceiver{allSecrets, &receiver[api.Secret]{d: d, all: allSecrets}}
	d.configs = configReceiver{allConfigs, &receiver[api.Config]{d: d, all: allConfigs}}
	return d
}

// Secrets receives secrets from the agent. It implements exec.SecretsProvider.
func (e *taskExecutor) Secrets() exec.SecretsManager { return e.dependencies.secrets }

// Configs receives configs from the agent. It implements exec.ConfigsProvider.
func (e *taskExecutor) Configs() exec.ConfigsManager { return e.dependencies.configs }

type secretReceiver struct {
	exec.SecretGetter
	*receiver[api.Secret]
}

type configReceiver struct {
	exec.ConfigGetter
	*receiver[api.Config]
}

// receiver receives secrets or configs from the agent. At the start of a session the agent
// calls Reset, then Add with the full set. Later it calls Remove and Add with the changes, Add
// even if nothing was added. A task that starts between Reset and Add must still find its
// secrets, so Reset only takes effect with the next Add.
type receiver[T any] struct {
	d   *dependencies
	all interface {
		Add(more ...T)
		Remove(ids []string)
		Reset()
	}
	replace bool // the next Add has the full set
}

func (t *receiver[T]) Reset() {
	t.d.mu.Lock()
	defer t.d.mu.Unlock()
	t.replace = true
}

func (t *receiver[T]) Add(more ...T) {
	t.d.mu.Lock()
	defer t.d.mu.Unlock()
	if t.replace {
		t.all.Reset()
	}
	t.replace, t.d.sent = false, true
	t.all.Add(more...)
	t.d.changed.Notify()
}

func (t *receiver[T]) Remove(ids []string) { t.all.Remove(ids) }

// taskDependencies gives a task access to its own secrets and configs only. It implements
// exec.DependencyGetter.
type taskDependencies struct {
	secrets exec.SecretGetter
	configs exec.ConfigGetter
}

func (d *dependencies) forTask(t *api.Task) *taskDependencies {
	return &taskDependencies{secrets: secrets.Restrict(d.secrets, t), configs: configs.Restrict(d.configs, t)}
}

func (t *taskDependencies) Secrets() exec.SecretGetter { return t.secrets }

func (t *taskDependencies) Configs() exec.ConfigGetter { return t.configs }

func (t *taskDependencies) Volumes() exec.VolumeGetter { return nil }

var _ exec.DependencyGetter = (*taskDependencies)(nil)
