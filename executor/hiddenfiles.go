// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"context"
	"fmt"

	cerrdefs "github.com/containerd/errdefs"

	"satld/internal/model/reason"
)

// checkNewFiles returns an error if a changed volume would hide files that a successor's image has added or changed. Outside
// a Compose project, users expect those files, as in Swarm. Neither they nor the data may be given up unasked.
func (s *supervisor) checkNewFiles(ctx context.Context, rec Record, m MountPoint) error {
	if !m.Kept() || rec.OfCompose || !rec.Replica.IsDerived() {
		return nil
	}
	vol, err := s.volumes.store.Get(m.Name)
	if err != nil {
		return err
	}
	for _, id := range vol.Users {
		user, ok := s.registry.byID(id)
		if !ok {
			continue
		}
		old := user.record()
		if old.Replica != rec.Replica || !old.State.Live() || old.ImageID == rec.ImageID {
			continue
		}
		file, err := s.firstNewFile(rec.ImageID, old.ImageID, m.Destination)
		if file == "" || err != nil || withPristineOf(vol, m).IsPristine(ctx) {
			return err
		}
		return fmt.Errorf("the unnamed volume at %s%s%s", m.Destination, reason.HiddenFile, file)
	}
	return nil
}

func (s *supervisor) firstNewFile(imageID, oldImageID, dir string) (string, error) {
	files, err := s.images.Layers(imageID)
	if err != nil {
		return "", err
	}
	old, err := s.images.Layers(oldImageID)
	if err != nil && !cerrdefs.IsNotFound(err) { // after `rmi -f`, each file counts as new
		return "", err
	}
	return files.FirstNew(old, dir)
}
