// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"regexp"
	"slices"
	"strings"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/daemon/logger/templates"

	"satld/executor/internal/record"
)

// logInfo is what the template of log option tag can use: the fields and methods of Docker's
// logger.Info.
type logInfo struct {
	Config              map[string]string
	ContainerID         string
	ContainerName       string
	ContainerEntrypoint string
	ContainerArgs       []string
	ContainerImageID    string
	ContainerImageName  string
	ContainerEnv        []string
	ContainerLabels     map[string]string
	DaemonName          string
}

func (i logInfo) ID() string          { return record.ShortID(i.ContainerID) }
func (i logInfo) FullID() string      { return i.ContainerID }
func (i logInfo) Name() string        { return strings.TrimPrefix(i.ContainerName, "/") }
func (i logInfo) ImageID() string     { return record.ShortID(i.ContainerImageID) }
func (i logInfo) ImageFullID() string { return i.ContainerImageID }
func (i logInfo) ImageName() string   { return i.ContainerImageName }
func (i logInfo) Command() string {
	return strings.Join(append([]string{i.ContainerEntrypoint}, i.ContainerArgs...), " ")
}

// logTag returns the value of log option tag. Log driver syslog has a default.
func logTag(r Record) (string, error) {
	l := r.HostConfig.LogConfig
	text := l.Config["tag"]
	if text == "" && l.Type == "syslog" {
		text = "{{.ID}}"
	}
	if text == "" {
		return "", nil
	}
	t, err := templates.NewParse("log-tag", text)
	if err != nil {
		return "", err
	}
	info := logInfo{
		Config: l.Config, ContainerID: r.ID, ContainerName: "/" + r.Name, ContainerImageID: r.ImageID, ContainerImageName: r.Image,
		ContainerEnv: r.Config.Env, ContainerLabels: r.Config.Labels, DaemonName: "docker",
	}
	if len(r.Args) > 0 {
		info.ContainerEntrypoint, info.ContainerArgs = r.Args[0], r.Args[1:]
	}
	var b strings.Builder
	err = t.Execute(&b, info)
	return b.String(), err
}

// LogAttributes returns what `logs --details` shows before each line: the tag, and the labels and
// environment variables that the log options select.
func (s Snapshot) LogAttributes() map[string]string {
	shown := make(map[string]string)
	if s.HostConfig == nil || s.Config == nil || s.HostConfig.LogConfig.Type == "local" {
		return shown
	}
	env := make(map[string]string)
	for _, kv := range s.Config.Env {
		if name, value, set := strings.Cut(kv, "="); set {
			env[name] = value
		}
	}
	selectAttributes(shown, s.HostConfig.LogConfig, "labels", s.Config.Labels)
	selectAttributes(shown, s.HostConfig.LogConfig, "env", env)
	if s.HostConfig.LogConfig.Config["tag"] != "" {
		r := Record{ID: s.ID, Name: s.Name, Image: s.Image, ImageID: s.ImageID, Args: s.Args, Config: s.Config, HostConfig: s.HostConfig}
		if tag, err := logTag(r); err == nil && tag != "" {
			shown["tag"] = tag
		}
	}
	return shown
}

// selectAttributes copies what the options NAME and NAME-regex select.
func selectAttributes(to map[string]string, l container.LogConfig, option string, from map[string]string) {
	names := strings.Split(l.Config[option], ",")
	pattern := l.Config[option+"-regex"]
	re, err := regexp.Compile(pattern)
	for name, value := range from {
		if slices.Contains(names, name) || pattern != "" && err == nil && re.MatchString(name) {
			to[name] = value
		}
	}
}
