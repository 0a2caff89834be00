// SPDX-License-Identifier: BSD-2-Clause

package containers

import (
	"strings"
	"testing"

	"github.com/google/go-containerregistry/pkg/authn"
	"github.com/google/go-containerregistry/pkg/name"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/google/go-containerregistry/pkg/v1/tarball"

	"satld/test/e2e/internal/harness"
	"satld/test/testutil"
)

// Images can be pulled from a plain HTTP registry on loopback that requires a
// login, by hand and for a service.
func TestRegistryWithLogin(t *testing.T) {
	harness.Parallel(t)
	d := harness.NewDaemon(t)
	archive, err := harness.AppImage()
	if err != nil {
		t.Fatal(err)
	}
	app := harness.Tag("app:1")
	img, err := tarball.ImageFromPath(archive, &app)
	if err != nil {
		t.Fatal(err)
	}
	host := testutil.PrivateRegistry(t)
	ref, err := name.ParseReference(host+"/team/app:1", name.Insecure)
	if err != nil {
		t.Fatal(err)
	}
	if err := remote.Write(ref, img, remote.WithAuth(&authn.Basic{Username: "me", Password: "secret"})); err != nil {
		t.Fatal(err)
	}

	d.Refused("", "pull", ref.String())
	d.Refused("unauthorized", "login", "-u", "me", "-p", "wrong", host)
	d.Docker("login", "-u", "me", "-p", "secret", host)
	if out := d.Docker("pull", ref.String()); !strings.Contains(out, "Downloaded newer image") {
		t.Errorf("pull:\n%s", out)
	}
	d.Docker("rmi", ref.String())
	// The CLI resolves the tag to a digest through satld's distribution endpoint, and
	// the node pulls with the credentials from the spec.
	d.Docker("service", "create", "-q", "--with-registry-auth", "--update-monitor", "1ms", "--name", "web", ref.String())
	if image, _ := harness.Path(d.Inspect("service", "web"), "Spec", "TaskTemplate", "ContainerSpec", "Image").(string); !strings.Contains(image, "@sha256:") {
		t.Errorf("image of the service is %q, want a digest", image)
	}
	if n := len(d.Running("web")); n != 1 {
		t.Errorf("%d tasks run, want 1", n)
	}

	// With only a tag, an update brings the image that was pushed last.
	d.Docker("service", "update", "-q", "--with-registry-auth", "--no-resolve-image", "--image", ref.String(), "web")
	app = harness.Tag("app:2")
	if img, err = tarball.ImageFromPath(archive, &app); err == nil {
		err = remote.Write(ref, img, remote.WithAuth(&authn.Basic{Username: "me", Password: "secret"}))
	}
	if err != nil {
		t.Fatal(err)
	}
	d.Docker("service", "update", "-q", "--force", "web")
	if env := d.Docker("inspect", "-f", "{{.Config.Env}}", d.Running("web")[0].Status.ContainerStatus.ContainerID); !strings.Contains(env, "V=2") {
		t.Errorf("the task has the environment %s of the old image", env)
	}
	d.Docker("service", "rm", "web")
}
