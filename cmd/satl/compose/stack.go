// SPDX-License-Identifier: BSD-2-Clause

package compose

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"
	"github.com/distribution/reference"
	stackloader "github.com/docker/cli/cli/compose/loader"
	"github.com/docker/cli/cli/compose/template"
	stacktypes "github.com/docker/cli/cli/compose/types"
	"github.com/sirupsen/logrus"

	"satld/cmd/satl/internal/fileline"
	"satld/internal/model/refusal"
	"satld/internal/model/taskopts"
)

// StackOptions select the files of `stack deploy` or `stack config`.
type StackOptions struct {
	Name              string
	Files             []string // default: DefaultFile
	SkipInterpolation bool
	Known             Known // optional
}

// Load reads the files as docker's `stack deploy` does. If that refuses them, they are read as a Compose project.
func (o StackOptions) Load(ctx context.Context, stdin io.Reader) (*Project, error) {
	names, err := o.fileNames()
	if err != nil {
		return nil, err
	}
	var consumed bytes.Buffer
	lines := &fileline.Files{Env: os.LookupEnv}
	stack, warnings, refusal := o.asStack(names, io.TeeReader(stdin, &consumed), lines)
	if refusal == nil {
		refusal = stack.CheckImages()
	}
	refusal = lines.OfStackLoader(refusal)
	if refusal != nil && !o.SkipInterpolation {
		project, err := o.asProject(ctx, io.MultiReader(&consumed, stdin))
		if err == nil {
			logrus.Warnf("the file is read as by 'satl compose up', with .env and all keys, because it is no stack file: %v", refusal)
			return project, nil
		}
		lacksFile := errors.Is(refusal, os.ErrNotExist) && errors.Is(err, os.ErrNotExist)
		if !lacksFile && refusal.Error() != err.Error() {
			refusal = fmt.Errorf("as a stack file: %w\nas a Compose project: %w", refusal, err)
		}
		warnings = append(warnings, fileWarning{text: fmt.Sprint("the file is no Compose project: ", err)})
	}
	if stack == nil { // else only images are missing, which `stack config` does not need
		return nil, refusal
	}
	o.Known.warn(warnings...)
	return stack, nil
}

func (o StackOptions) fileNames() ([]string, error) {
	if cmp.Or(o.Files...) != "" {
		return o.Files, nil
	}
	name, err := DefaultFile()
	if name == "" {
		return nil, cmp.Or(err, errors.New("no Compose file in this directory or its parents: use --compose-file"))
	}
	return []string{name}, nil
}

func (o StackOptions) asProject(ctx context.Context, stdin io.Reader) (*Project, error) {
	source, err := Options{Name: o.Name, Files: o.Files}.Find(stdin)
	if err != nil {
		return nil, err
	}
	source.Known = o.Known
	return source.Load(ctx, nil)
}

func (o StackOptions) asStack(names []string, stdin io.Reader, lines *fileline.Files) (_ *Project, warnings []fileWarning, _ error) {
	files, warnings, err := stackFiles(names, stdin, lines)
	if err != nil {
		return nil, nil, err
	}
	details := stacktypes.ConfigDetails{Environment: types.NewMapping(os.Environ())}
	if details.WorkingDir, err = stackDir(names[0]); err != nil {
		return nil, nil, err
	}
	lines.Dir = details.WorkingDir
	ignored := map[string][]string{}
	if err := lines.CheckValues(); err != nil {
		return nil, nil, err
	}
	for i, file := range files {
		if err := checkStackMounts(file); err != nil {
			return nil, nil, err
		}
		if !o.SkipInterpolation {
			readOctalModes(file)
		}
		details.ConfigFiles = append(details.ConfigFiles, stacktypes.ConfigFile{Filename: names[i], Config: file})
		warnings = append(warnings, droppedByStacks(file, ignored)...)
	}
	stack, err := loadDetails(details, o.SkipInterpolation)
	if err != nil {
		return nil, nil, err
	}
	for i, s := range stack.Services {
		for _, key := range ignored[s.Name] {
			deploy := &stack.Services[i].Deploy
			deploy.Labels = taskopts.AddIgnored(deploy.Labels, key)
		}
	}
	if !o.SkipInterpolation { // else their values are not known
		unconfining, err := confineStack(stack, details.WorkingDir)
		if err != nil {
			return nil, nil, err
		}
		warnings = append(warnings, unconfining...)
	}
	return &Project{Name: o.Name, Stack: stack, IsStackFile: true, model: &types.Project{}, lines: lines}, warnings, nil
}

// readOctalModes replaces each mode that is text, such as ${MODE} with the value 0660. Docker's loader would take
// that for the decimal number 660, which lets everyone read the secret.
func readOctalModes(file mapping) {
	for _, pattern := range []string{"services.*.secrets.*.mode", "services.*.configs.*.mode"} {
		each(file, pattern, func(item mapping, key, _ string) {
			text, _ := item[key].(string)
			text, err := template.Substitute(text, os.LookupEnv)
			if err != nil {
				return // the loader reports it
			}
			if mode, err := strconv.ParseUint(text, 8, 12); err == nil && fileline.LooksOctal(text) {
				item[key] = int(mode)
			}
		})
	}
}

// loadDetails runs docker's loader of stack files.
func loadDetails(details stacktypes.ConfigDetails, skipInterpolation bool) (*stacktypes.Config, error) {
	stack, err := stackloader.Load(details, func(o *stackloader.Options) { o.SkipInterpolation = skipInterpolation })
	if forbidden := new(stackloader.ForbiddenPropertiesError); errors.As(err, &forbidden) {
		return nil, fmt.Errorf("%s is not allowed", strings.Join(slices.Sorted(maps.Keys(forbidden.Properties)), ", "))
	}
	return stack, err
}

// stackDir returns the directory for the relative paths of a stack file. Links are resolved, unless it is the
// shell's current directory. Another spelling would change the bind mounts of deployed services.
func stackDir(file string) (string, error) {
	dir := filepath.Dir(file)
	info, err := os.Stat(dir)
	if err != nil {
		return "", err
	}
	shell := os.Getenv("PWD")
	//nolint:gosec // the user's own directory
	if current, err := os.Stat(shell); err == nil && filepath.IsAbs(shell) && os.SameFile(info, current) {
		return shell, nil
	}
	if !filepath.IsAbs(dir) {
		current, err := os.Getwd()
		if err != nil {
			return "", err
		}
		dir = current + string(filepath.Separator) + dir // Join would apply .. before the links
	}
	return filepath.EvalSymlinks(dir)
}

const onlyInProjects = " has no effect in a stack file: 'satl compose up' applies it"

// droppedByStacks returns a warning for each key that docker's stacks accept and ignore, and adds it to those of its service.
func droppedByStacks(file mapping, ignored map[string][]string) (warnings []fileWarning) {
	inProjects := append(taskopts.Keys(), "build", "container_name", "external_links", "oom_score_adj")
	each(file, "services.*", func(services mapping, name, _ string) {
		service, _ := services[name].(mapping)
		for _, key := range slices.Concat(stacktypes.UnsupportedProperties, []string{"container_name", "oom_score_adj", "tmpfs"}) {
			if service[key] == nil || key == "restart" || slices.Contains(confiningKeys, key) { // docker's conversion applies restart all the same
				continue
			}
			effect := " has no effect on a service"
			if slices.Contains(inProjects, key) {
				effect = onlyInProjects
			}
			warnings, ignored[name] = append(warnings, noEffect(name, key, effect)), append(ignored[name], key)
		}
		each(service, "volumes.*.tmpfs.mode", func(_ mapping, _, path string) {
			warnings, ignored[name] = append(warnings, noEffect(name, path, onlyInProjects)), append(ignored[name], path)
		})
	})
	return warnings
}

// CheckImages returns an error unless each service has a valid name of an image.
func (p *Project) CheckImages() error {
	for _, s := range p.Stack.Services {
		if s.Image == "" {
			return refusal.Refusal{Service: s.Name}.Mark(fmt.Errorf("services.%s has no image", s.Name))
		}
		if _, err := reference.ParseAnyReference(s.Image); err != nil {
			return refusal.Refusal{Service: s.Name, Key: "image"}.Errorf("%q: %w", s.Image, err)
		}
	}
	return nil
}
