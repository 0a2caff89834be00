// SPDX-License-Identifier: BSD-2-Clause

package limits

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"
)

func TestFilesOfATask(t *testing.T) {
	for _, c := range []struct {
		template string
		uses     int
		stored   bool // by an older version
		fits     bool
	}{
		{`{{secret "large"}}{{range 1000}}{{secret "small"}}{{env "SMALL"}}{{end}}`, 1, false, true},
		{`{{range 100}}{{secret "large"}}{{end}}`, 1, false, false},
		{`{{range 100}}{{"large" | secret}}{{end}}`, 1, false, false},
		{`{{$s := secret "large"}}{{range 100}}{{$s}}{{end}}`, 1, false, false},
		{`{{secret "large" | js | js | js}}`, 1, false, false},
		{`{{range 100}}{{env "LARGE"}}{{end}}`, 1, false, false},
		{`{{range 100}}{{config "c0"}}{{end}}` + strings.Repeat("x", 500_000), 1, false, false},
		{`{{range .Service.Labels}}{{secret "large"}}{{end}}`, 1, false, false},
		{`{{secret "large"}}`, 100, false, false},
		{`{{secret "large"}}`, 100, true, true},
	} {
		service := spec("a", 0, 1)
		service.Annotations.Labels = labels(100)
		container := service.Task.GetContainer()
		container.Env = []string{"SMALL=x", "LARGE=" + strings.Repeat("x", 500_000)}
		for i := range c.uses {
			container.Configs = append(container.Configs, &api.ConfigReference{ConfigID: "config", Target: &api.ConfigReference_File{File: &api.FileTarget{Name: fmt.Sprint("c", i)}}})
		}
		s := store.NewMemoryStore(nil)
		err := s.Update(func(tx store.Tx) error {
			err := store.CreateConfig(tx, &api.Config{ID: "config", Spec: api.ConfigSpec{Data: []byte(c.template), Templating: &api.Driver{Name: "golang"}}})
			for name, size := range map[string]int{"small": 20, "large": 500_000} {
				container.Secrets = append(container.Secrets, &api.SecretReference{SecretID: name, Target: &api.SecretReference_File{File: &api.FileTarget{Name: name}}})
				err = errors.Join(err, store.CreateSecret(tx, &api.Secret{ID: name, Spec: api.SecretSpec{Annotations: api.Annotations{Name: name}, Data: make([]byte, size)}}))
			}
			if c.stored {
				err = errors.Join(err, store.CreateService(tx, &api.Service{ID: "a", Spec: *service}))
			}
			return errors.Join(err, CheckServices(tx, service))
		})
		if (err == nil) != c.fits || err != nil && !strings.Contains(err.Error(), TaskFiles.String()) {
			t.Errorf("%.60s, %d times: %v, want fits=%v", c.template, c.uses, err, c.fits)
		}
		s.Close()
	}
}
