// SPDX-License-Identifier: BSD-2-Clause

package api

import (
	"fmt"
	"net/http"
	"regexp"
	"strings"

	cplatforms "github.com/containerd/platforms"
	"github.com/distribution/reference"
	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/network"
	"github.com/docker/go-connections/nat"

	"satld/executor"
	"satld/image"
	"satld/internal/escape"
)

// containerNamePattern is Docker's.
var containerNamePattern = regexp.MustCompile(`^[a-zA-Z0-9][a-zA-Z0-9_.-]+$`)

// containerName checks a name from a client and removes its leading slash. An empty
// name is valid.
func containerName(name string) (string, error) {
	trimmed := strings.TrimPrefix(name, "/")
	if name != "" && !containerNamePattern.MatchString(trimmed) {
		return "", errInvalid("Invalid container name (%s), only [a-zA-Z0-9][a-zA-Z0-9_.-] are allowed", name)
	}
	return trimmed, nil
}

// checkEnv refuses environment entries without a variable name.
func checkEnv(env []string) error {
	for _, kv := range env {
		name, _, _ := strings.Cut(kv, "=")
		if name == "" || strings.ContainsRune(kv, 0) {
			return errInvalid("invalid environment variable: %q", kv)
		}
	}
	return nil
}

// create creates a container for `docker run`.
func (h *containerHandler) create(w http.ResponseWriter, r *http.Request) error {
	name, err := containerName(r.URL.Query().Get("name"))
	if err != nil {
		return err
	}
	var in container.CreateRequest
	if err := decodeJSON(w, r, &in); err != nil {
		return err
	}
	if in.Config == nil {
		return errInvalid("config cannot be empty in order to create a container")
	}
	config, host := in.Config, in.HostConfig
	if host == nil {
		host = &container.HostConfig{}
	}
	if !sinceVersion(r, "1.25") {
		host.AutoRemove = false // these clients remove the container themselves
	}
	if host.PidsLimit != nil && *host.PidsLimit <= 0 {
		host.PidsLimit = nil // unlimited
	}
	if host.NetworkMode == "" || host.NetworkMode.IsDefault() {
		host.NetworkMode = network.NetworkBridge
	}
	if err := h.checkNamespaces(config, host); err != nil {
		return err
	}
	warnings, err := admitRun(config, host, h.runtime)
	if err != nil {
		return err
	}
	warnings = append(warnings, runLabelWarnings(config.Labels)...)
	platform := r.URL.Query().Get("platform")
	img, err := h.image(config.Image, platform)
	if err != nil {
		return err
	}
	if platform == "" && !img.Native() {
		warnings = append(warnings, fmt.Sprintf("The requested image's platform (%s) does not match the detected host platform (%s) and no specific platform was requested",
			cplatforms.Format(img.Platform()), cplatforms.Format(image.Platforms()[0])))
	}
	if host.PublishAllPorts {
		exposeImagePorts(config, img)
	}
	req := executor.CreateRequest{Name: name, Config: config, HostConfig: host}
	if req.Endpoints, err = h.endpoints(r.Context(), config, host, in.NetworkingConfig); err != nil {
		return err
	}
	id, more, err := h.containers.Create(r.Context(), req)
	if err != nil {
		return err
	}
	out := container.CreateResponse{ID: id, Warnings: append([]string{}, escape.Lines(append(warnings, more...))...)}
	return writeJSON(w, http.StatusCreated, &out)
}

// image finds the image of a new container. If it is missing or for another platform,
// the error has status 404, which makes the CLI pull the image.
func (h *containerHandler) image(ref, platform string) (image.Image, error) {
	if ref == "" {
		return image.Image{}, errInvalid("no image specified")
	}
	img, err := h.images.Get(ref)
	if err != nil {
		if statusOf(err) == http.StatusNotFound {
			return img, errNotFound("No such image: %s", familiarTagged(ref))
		}
		return img, err
	}
	return img, img.CheckPlatform(ref, platform)
}

// familiarTagged returns a reference in its short form with its tag,
// "busybox:latest".
func familiarTagged(ref string) string {
	named, err := reference.ParseDockerRef(ref)
	if err != nil {
		return ref
	}
	return reference.FamiliarString(named)
}

// exposeImagePorts adds the image's exposed ports to config, for `docker run -P`.
func exposeImagePorts(config *container.Config, img image.Image) {
	for spec := range img.Config.Config.ExposedPorts {
		proto, port := nat.SplitProtoPort(spec)
		p, err := nat.NewPort(proto, port)
		if err != nil {
			continue // images can contain invalid ports
		}
		if config.ExposedPorts == nil {
			config.ExposedPorts = nat.PortSet{}
		}
		config.ExposedPorts[p] = struct{}{}
	}
}
