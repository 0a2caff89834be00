// SPDX-License-Identifier: BSD-2-Clause

package compose

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/cli"
	"github.com/compose-spec/compose-go/v2/loader"
	"github.com/compose-spec/compose-go/v2/types"
	stackloader "github.com/docker/cli/cli/compose/loader"
	stacktypes "github.com/docker/cli/cli/compose/types"
	"github.com/sirupsen/logrus"

	"satld/cmd/satl/internal/fileline"
	"satld/internal/model/reason"
	"satld/internal/model/taskopts"
)

// Project is a Compose project as a stack.
type Project struct {
	Name  string
	Stack *stacktypes.Config
	// IsStackFile is set if `stack deploy` has read it as docker does. It then gets none of the defaults of Compose.
	IsStackFile bool
	// Invalid is why Compose refuses the file, if `compose` has read it as a stack file instead.
	Invalid error

	model       *types.Project      // also has what a stack file cannot express
	annotated   map[string][]string // see labelAnnotations
	unprotected map[string]error    // by network: see CheckNetworks
	lines       *fileline.Files
	known       Known
	extras
}

// Load returns the services of the active profiles, or else the named ones and their dependencies.
func (s *Source) Load(ctx context.Context, services []string) (*Project, error) {
	p, err := s.load(ctx, services)
	if err != nil {
		return nil, s.lines.OfLoader(err)
	}
	p.lines = &s.lines
	return p, s.scaleStack(p.Stack)
}

func (s *Source) load(ctx context.Context, services []string) (*Project, error) {
	files := s.details.ConfigFiles
	if len(files) == 0 {
		return nil, fmt.Errorf("no Compose file (%s) in this directory or its parents\n%s", strings.Join(cli.DefaultFileNames, ", "), fileline.FindComposeFile())
	}
	if err := s.lines.CheckValues(); err != nil {
		return nil, err
	}
	model, err := s.loadModel(ctx, services)
	if err == nil {
		s.scaleModel(model)
		s.warnOfMistakes(model)
		return s.translate(model)
	}
	if s.skipped != nil && err.Error() == s.skipped.Error() { // its warning has the details
		err = errors.New("a service has the skipped file as its env_file, so that file must be corrected")
	}
	// Some valid stack files are not valid for Compose, such as one with container_name and several replicas.
	if len(files) > 1 || len(services) > 0 || aboutDroppedKey(err) {
		return nil, err
	}
	stack, warnings, stackErr := s.loadStack(files[0].Content, nil)
	if stackErr != nil {
		return nil, err
	}
	p := &Project{Name: s.Name, Stack: stack, model: &types.Project{}}
	if p.CheckImages() != nil { // as one that builds them
		return nil, err
	}
	p.Invalid = s.lines.OfLoader(err)
	why := p.Invalid.Error()
	if reason.SubjectOf(err.Error()).IsUndeclared() { // the deploy refuses it too, and has the next step
		why, _, _ = strings.Cut(why, "\n")
	}
	logrus.Warnf("the file is read as by 'satl stack deploy', because Compose refuses it: %s", why)
	s.Known.warn(warnings...)
	return p, nil
}

// aboutDroppedKey reports whether an error of compose-go is about the value of a key that a stack file would drop.
func aboutDroppedKey(err error) bool {
	keys := append(taskopts.Keys(), "pull_policy", "platform")
	return slices.Contains(keys, reason.ComposeKey(err.Error()))
}

// loadModel runs the steps of compose-go's loader one by one, because it refuses capital letters in a name.
func (s *Source) loadModel(ctx context.Context, services []string) (_ *types.Project, err error) {
	defer func() { // compose-go panics on some values of an unexpected type
		if p := recover(); p != nil {
			err = fmt.Errorf("%s: a value has the wrong type: %v", s.details.ConfigFiles[0].Filename, p)
		}
	}()
	options := []func(*loader.Options){loader.WithDiscardEnvFiles, func(o *loader.Options) {
		o.SetProjectName(loader.NormalizeProjectName(s.Name), true)
		o.Interpolate.LookupValue, o.Interpolate.Substitute = s.details.LookupEnv, s.lines.Substitute
		o.SkipNormalization, o.Profiles, o.SelectedServices = true, s.profiles, services
	}}
	details := s.details
	details.Environment = details.Environment.Clone() // the loader sets its form of the name
	file, err := loader.LoadModelWithContext(ctx, details, options...)
	if err != nil {
		return nil, err
	}
	file["name"] = s.Name
	leaveBuildFileOpen(file)
	if file, err = loader.Normalize(file, s.details.Environment); err != nil {
		return nil, err
	}
	if err := guardValues(file); err != nil {
		return nil, err
	}
	model, err := loader.ModelToProject(file, loader.ToOptions(&s.details, options), s.details)
	if err == nil && len(model.DisabledServices) > 0 { // their files need not exist
		used := model.WithoutUnnecessaryResources()
		model.Secrets, model.Configs = used.Secrets, used.Configs
	}
	return model, err
}

// translate passes a model through docker's loader of stack files, whose schema refuses every key that is not
// handled on the way.
func (s *Source) translate(model *types.Project) (*Project, error) {
	p := &Project{Name: s.Name, model: model, known: s.Known}
	if err := p.adaptModel(); err != nil {
		return nil, err
	}
	p.prepareOrder()
	text, err := marshal(model)
	if err != nil {
		return nil, err
	}
	prepare := func(file mapping) {
		p.adaptBuilds(file)
		p.asStackKeys(file)
	}
	var warnings []fileWarning
	if p.Stack, warnings, err = s.loadStack(text, prepare); err != nil {
		return nil, err
	}
	s.Known.warn(warnings...)
	return p, p.addExtras()
}

// loadStack loads a stack file. With prepare, the text is a model, whose variables are already replaced.
func (s *Source) loadStack(text []byte, prepare func(mapping)) (*stacktypes.Config, []fileWarning, error) {
	file, err := stackloader.ParseYAML(text)
	if err != nil {
		return nil, nil, err
	}
	env := s.details.Environment
	if prepare != nil {
		prepare(file)
		env = nil // the loader would fill in empty variables
	}
	if err := checkStackMounts(file); err != nil {
		return nil, nil, err
	}
	addressesAsOptions(file)
	unused := dropUnused(file)
	warnings, err := asStackFile(file, env.Resolve)
	if err != nil {
		return nil, nil, err
	}
	details := stacktypes.ConfigDetails{WorkingDir: s.details.WorkingDir, ConfigFiles: []stacktypes.ConfigFile{{Config: file}}, Environment: env}
	stack, err := loadDetails(details, prepare != nil)
	if err != nil {
		return nil, nil, fmt.Errorf("the project cannot run as services: %w", err)
	}
	unconfining, err := confineStack(stack, s.details.WorkingDir)
	return stack, slices.Concat(warnings, unused, unconfining), err
}

// Model returns the project as compose-go has read it. It is empty for a stack file.
func (p *Project) Model() *types.Project { return p.model }

// Locate is like Source.Locate.
func (p *Project) Locate(err error) error { return p.lines.OfDeploy(err) }

// Defines reports whether the files have a service, in any profile.
func (p *Project) Defines(name string) bool {
	_, disabled := p.model.DisabledServices[name]
	return disabled || p.Selects(name)
}
