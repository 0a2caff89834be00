// SPDX-License-Identifier: BSD-2-Clause

package sequence

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

// role is the command of the witness that a service runs.
type role string

const (
	server    role = "serve"
	migration role = "migrate"
	template  role = "exit"
)

// condition is a way to depend on a service.
type condition string

const (
	started   condition = "started"
	healthy   condition = "healthy"
	completed condition = "completed"
	linked    condition = "linked"
	optional  condition = "optional"  // healthy, with required: false
	restarted condition = "restarted" // healthy, with restart: true
)

func (c condition) needsProbe() bool { return c == healthy || c == optional || c == restarted }

type dependency struct {
	on        string
	condition condition
}

// Service is a service of the file. Values are kept as the file spells them.
type Service struct {
	Name  string
	Image string // the version, one of Images
	Pull  string // the pull_policy; with one, the service has a tag of its own that moves to Image
	Port  bool

	role                                            role
	setting, code, restart, profile, scale, monitor string
	build, probe, removed                           bool
	volumes                                         []string
	needs                                           []dependency
}

// Images are the tags of the image witness.
var Images = []string{"1", "2", "3"}

// set applies a setting, such as image=2.
func (s *Service) set(word string) error {
	key, value, _ := strings.Cut(word, "=")
	texts := map[string]*string{
		"image": &s.Image, "pull": &s.Pull, "setting": &s.setting, "code": &s.code,
		"restart": &s.restart, "profile": &s.profile, "scale": &s.scale, "monitor": &s.monitor,
	}
	switches := map[string]*bool{"port": &s.Port, "build": &s.build, "probe": &s.probe}
	switch {
	case texts[key] != nil:
		*texts[key] = value
	case switches[word] != nil:
		*switches[word] = true
	case word == "migration":
		s.role = migration
	case word == "template":
		s.role = template
	case key == "volume" && mounts[value] != "":
		s.volumes = append(s.volumes, value)
	case condition(key) == linked, dependsOn[condition(key)] != "":
		s.needs = append(s.needs, dependency{value, condition(key)})
	default:
		return fmt.Errorf("unknown setting %q", word)
	}
	return nil
}

// Project is the state of a project's files. Its services include the removed ones, which may still run.
type Project struct{ Services []*Service }

// service returns a service, or nil.
func (p *Project) service(name string) *Service {
	for _, s := range p.Services {
		if s.Name == name {
			return s
		}
	}
	return nil
}

// inFile returns the services that were not removed.
func (p *Project) inFile() []*Service {
	return slices.DeleteFunc(slices.Clone(p.Services), func(s *Service) bool { return s.removed })
}

// Apply makes the changes of a step.
func (p *Project) Apply(step Step) error {
	if len(step.Args) == 0 {
		return errors.New("arguments are missing")
	}
	if step.Verb == Compose {
		return p.check()
	}
	name := step.Args[0]
	if step.Verb == Define {
		if p.service(name) != nil {
			return fmt.Errorf("duplicate service %s", name)
		}
		p.Services = append(p.Services, &Service{Name: name, Image: Images[0], role: server, setting: "1", code: "0"})
	}
	s := p.service(name)
	if s == nil {
		return fmt.Errorf("no service %s", name)
	}
	switch step.Verb {
	case Define, Edit:
		for _, word := range step.Args[1:] {
			if err := s.set(word); err != nil {
				return err
			}
		}
	case Remove:
		s.removed = true
	case Crash:
	default:
		return fmt.Errorf("unknown verb %q", step.Verb)
	}
	return nil
}

// check returns an error if the file is empty, or has a condition that can never be met.
func (p *Project) check() error {
	if len(p.inFile()) == 0 {
		return errors.New("the file has no service")
	}
	for _, s := range p.inFile() {
		for _, need := range s.needs {
			other := p.service(need.on)
			switch {
			case other == nil || other.removed:
				return fmt.Errorf("%s depends on %s, which is not in the file", s.Name, need.on)
			case need.condition.needsProbe() && !other.probe:
				return fmt.Errorf("%s waits for %s, which has no probe", s.Name, need.on)
			case need.condition == completed && other.role == server:
				return fmt.Errorf("%s waits for %s, which never ends", s.Name, need.on)
			}
		}
	}
	return nil
}
