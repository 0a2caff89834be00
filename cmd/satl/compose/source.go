// SPDX-License-Identifier: BSD-2-Clause

// Package compose reads Compose projects with compose-go, as Docker Compose does, and translates them to stacks.
// It logs warnings with logrus, as both loaders do. Rules: docs/reference/compose.md.
package compose

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/cli"
	"github.com/compose-spec/compose-go/v2/consts"
	"github.com/compose-spec/compose-go/v2/loader"
	"github.com/compose-spec/compose-go/v2/template"
	"github.com/compose-spec/compose-go/v2/types"
	"github.com/sirupsen/logrus"
	"go.yaml.in/yaml/v4"

	"satld/cmd/satl/internal/checkout"
	"satld/cmd/satl/internal/fileline"
	"satld/internal/util/textfile"
)

// Options select a project. Empty fields have Docker Compose's defaults.
type Options struct {
	Name, Dir                 string
	Files, EnvFiles, Profiles []string
}

// Source has the files and variables of a project. A project without files still has a name.
type Source struct {
	Name string
	// NameWithoutEnvFile is the name that the project would have if no env file were read.
	NameWithoutEnvFile string
	// Checkout says where the project is.
	Checkout checkout.Checkout
	// Scale overrides the replicas of services in Load.
	Scale map[string]int
	// Known, if it is set, keeps Load from repeating the warnings about keys without effect.
	Known Known

	details  types.ConfigDetails
	profiles []string
	lines    fileline.Files
	skipped  error // why an env file was not read
}

// Find reads the files of a project. The file "-" is stdin.
func (o Options) Find(stdin io.Reader) (*Source, error) {
	if len(o.EnvFiles) == 0 {
		o.EnvFiles = list(os.Getenv("COMPOSE_ENV_FILES"))
	}
	var envErr error
	var read []string
	readEnv := func(p *cli.ProjectOptions) error {
		err := cli.WithEnvFiles(o.EnvFiles...)(p)
		if !slices.Equal(read, p.EnvFiles) {
			read, envErr = p.EnvFiles, cmp.Or(envErr, addEnvFiles(p.Environment, p.EnvFiles))
		}
		return err
	}
	// The first .env can name the Compose files, and their directory can have another one.
	files := slices.DeleteFunc(slices.Clone(o.Files), func(f string) bool { return f == "" })
	found, err := cli.NewProjectOptions(files, cli.WithWorkingDirectory(o.Dir), cli.WithOsEnv,
		readEnv, cli.WithConfigFileEnv, cli.WithDefaultConfigPath, withFileHere, readEnv)
	if err != nil {
		return nil, err
	}
	s := &Source{details: types.ConfigDetails{Environment: found.Environment}, profiles: o.Profiles}
	if len(s.profiles) == 0 {
		s.profiles = list(found.Environment[consts.ComposeProfiles])
	}
	if s.details.WorkingDir, err = found.GetWorkingDir(); err != nil {
		return nil, err
	}
	s.Checkout = checkout.New(s.details.WorkingDir, cmp.Or(found.ConfigPaths...))
	s.lines = fileline.Files{Dir: s.details.WorkingDir, Env: s.details.LookupEnv, EnvFile: cmp.Or(cmp.Or(o.EnvFiles...), ".env beside the Compose file")}
	// A file in another encoding may still be meant for Compose, and name the project.
	needsEnv := len(o.EnvFiles) > 0 || errors.Is(envErr, textfile.ErrEncoding)
	for _, name := range found.ConfigPaths {
		text, err := readComposeFile(name, stdin, &s.lines)
		if err != nil {
			return nil, err
		}
		s.details.ConfigFiles = append(s.details.ConfigFiles, types.ConfigFile{Filename: name, Content: text})
		needsEnv = needsEnv || bytes.ContainsRune(text, '$')
	}
	if envErr != nil && needsEnv {
		return nil, fmt.Errorf("%w\nCorrect the file, or skip it with --env-file %s", envErr, os.DevNull)
	} else if envErr != nil { // it may belong to another program
		logrus.Warnf("%v; the file is skipped", envErr)
		s.skipped = envErr
	}
	return s, s.setName(o.Name)
}

// HasFile reports whether the project has a Compose file.
func (s *Source) HasFile() bool { return len(s.details.ConfigFiles) > 0 }

// Locate adds the file and the line to an error about a key of the project, such as a refusal of the daemon.
func (s *Source) Locate(err error) error { return s.lines.OfDeploy(err) }

// list splits a variable such as COMPOSE_PROFILES.
func list(value string) (items []string) {
	for item := range strings.SplitSeq(value, ",") {
		if item = strings.TrimSpace(item); item != "" {
			items = append(items, item)
		}
	}
	return items
}

// withFileHere searches from the current directory if --project-directory led to no file.
func withFileHere(p *cli.ProjectOptions) error {
	here := cli.ProjectOptions{ConfigPaths: p.ConfigPaths}
	err := cli.WithDefaultConfigPath(&here)
	p.ConfigPaths = here.ConfigPaths
	return err
}

// DefaultFile returns the Compose file in the current directory or a parent, or "".
func DefaultFile() (string, error) {
	var p cli.ProjectOptions
	err := cli.WithDefaultConfigPath(&p)
	return cmp.Or(p.ConfigPaths...), err
}

// setName names the project. Unlike Docker Compose it keeps capital letters, which deployed stacks can have.
func (s *Source) setName(flag string) error {
	var inFile struct{ Name string }
	var err error
	for _, f := range s.details.ConfigFiles {
		_ = yaml.Unmarshal(f.Content, &inFile) // Load reports the error; `down` must work with a broken file
	}
	given := cmp.Or(flag, s.details.Environment[consts.ComposeProjectName])
	name := inFile.Name
	if given == "" {
		if name, err = template.Substitute(name, s.details.LookupEnv); err != nil {
			return fmt.Errorf("name: %w", err)
		}
	}
	if normal := loader.NormalizeProjectName(name); !strings.EqualFold(normal, name) {
		name = normal
	}
	s.Checkout.Named = given != "" || name != ""
	name = cmp.Or(name, loader.NormalizeProjectName(filepath.Base(s.details.WorkingDir)))
	s.Name, s.NameWithoutEnvFile = cmp.Or(given, name), cmp.Or(flag, os.Getenv(consts.ComposeProjectName), name)
	if s.Name == "" {
		return fmt.Errorf("no project name can be made from the directory %s: use --project-name", s.details.WorkingDir)
	}
	s.details.Environment[consts.ComposeProjectName] = s.Name
	return nil
}

// readComposeFile returns a file as the loaders need it, and adds it to lines as it was written.
func readComposeFile(name string, stdin io.Reader, lines *fileline.Files) ([]byte, error) {
	text, err := readFile(name, stdin)
	if err != nil {
		return nil, err
	}
	lines.Add(name, text)
	return quoteExtensionKeys(text)
}

// readFile returns the text of a file, or of stdin for "-".
func readFile(name string, stdin io.Reader) ([]byte, error) {
	from := stdin
	if name != "-" {
		f, err := os.Open(name)
		if err != nil {
			return nil, err
		}
		defer f.Close()
		from = f
	}
	return decode(from, name)
}

func decode(r io.Reader, name string) ([]byte, error) {
	data, err := io.ReadAll(r)
	if err != nil {
		return nil, err
	}
	text, err := textfile.Decode(data)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	return text, nil
}
