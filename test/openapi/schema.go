// SPDX-License-Identifier: BSD-2-Clause

package openapi

import (
	"cmp"
	"encoding"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/docker/docker/api/types/network"
	"github.com/docker/docker/api/types/swarm"
	"github.com/docker/docker/api/types/volume"

	"satld/api/satl"
	"satld/executor"
	"satld/healthcheck"
	"satld/internal/host/porthealth"
	"satld/internal/host/program"
	"satld/internal/model/diskspace"
	"satld/internal/model/oneoff"
	"satld/internal/model/refusal"
	"satld/internal/model/remedy"
	"satld/internal/model/revision"
	"satld/orchestrator"
)

// schema is the part of JSON Schema that the file uses.
type schema struct {
	Ref         string             `yaml:"$ref,omitempty"`
	AnyOf       []*schema          `yaml:"anyOf,omitempty,flow"`
	Type        string             `yaml:",omitempty"`
	Format      string             `yaml:",omitempty"`
	Encoding    string             `yaml:"contentEncoding,omitempty"`
	Description string             `yaml:",omitempty"`
	Enum        []string           `yaml:",omitempty,flow"`
	Items       *schema            `yaml:",omitempty,flow"`
	Values      *schema            `yaml:"additionalProperties,omitempty,flow"`
	Required    []string           `yaml:",omitempty,flow"`
	Properties  map[string]*schema `yaml:",omitempty"`
}

func typed(name string) *schema    { return &schema{Type: name} }
func listOf(items *schema) *schema { return &schema{Type: "array", Items: items} }

// renamed has the types whose names are ambiguous without their packages.
var renamed = map[reflect.Type]string{
	reflect.TypeFor[diskspace.Level]():       "SpaceLevel",
	reflect.TypeFor[executor.Report]():       "FailureRecord",
	reflect.TypeFor[healthcheck.Run]():       "ProbeRun",
	reflect.TypeFor[network.CreateRequest](): "NetworkCreateRequest",
	reflect.TypeFor[oneoff.Request]():        "RunCommand",
	reflect.TypeFor[oneoff.Size]():           "TerminalSize",
	reflect.TypeFor[porthealth.Verdict]():    "PortHealth",
	reflect.TypeFor[program.Kind]():          "DefectKind",
	reflect.TypeFor[refusal.Kind]():          "RefusalKind",
	reflect.TypeFor[refusal.Response]():      "ErrorResponse",
	reflect.TypeFor[remedy.Step]():           "AdviceStep",
	reflect.TypeFor[remedy.Entry]():          "FileEntry",
	reflect.TypeFor[volume.Volume]():         "DockerVolume",
}

// opaque are the large types whose fields are left to Docker's own OpenAPI file.
var opaque = []reflect.Type{
	reflect.TypeFor[swarm.ServiceSpec](), reflect.TypeFor[network.CreateRequest](), reflect.TypeFor[volume.ClusterVolume](),
}

// rawFields has the types that fields of type json.RawMessage hold.
var rawFields = map[string]reflect.Type{"satl.Report.Record": reflect.TypeFor[executor.Report]()}

// generator derives schemas from types, by the rules of encoding/json.
type generator struct {
	schemas map[string]*schema      // by name
	types   map[string]reflect.Type // likewise
	sources map[string]source       // by import path
	err     error
}

func newGenerator() *generator {
	return &generator{schemas: map[string]*schema{}, types: map[string]reflect.Type{}, sources: map[string]source{}}
}

func (g *generator) fail(err error) { g.err = errors.Join(g.err, err) }

// schemaOf returns the schema of the values of t, except nil.
func (g *generator) schemaOf(t reflect.Type) *schema {
	switch {
	case t.Kind() == reflect.Pointer:
		return g.schemaOf(t.Elem())
	case t == reflect.TypeFor[time.Time]():
		return &schema{Type: "string", Format: "date-time"}
	case t == reflect.TypeFor[satl.Outcome](): // the daemon converts this type, which has more values
		return g.refer(reflect.TypeFor[revision.Outcome]())
	case t == reflect.TypeFor[[]byte]():
		return &schema{Type: "string", Encoding: "base64"}
	case t.Implements(reflect.TypeFor[json.Marshaler]()):
		g.fail(fmt.Errorf("%v has its own encoding, whose schema is unknown", t))
		return new(schema)
	case t.Implements(reflect.TypeFor[encoding.TextMarshaler]()):
		return typed("string")
	case t.PkgPath() != "":
		return g.refer(t)
	}
	return g.underlying(t)
}

// refer returns a reference to a named type, and defines it at its first use.
func (g *generator) refer(t reflect.Type) *schema {
	name := cmp.Or(renamed[t], t.Name())
	switch other := g.types[name]; other {
	case t:
	case nil:
		g.types[name] = t // first, because a type can contain itself
		g.schemas[name] = g.define(name, t)
	default:
		g.fail(fmt.Errorf("%v and %v have the same name: add one to renamed", t, other))
	}
	return &schema{Ref: schemasAt + name}
}

func (g *generator) define(name string, t reflect.Type) *schema {
	const fromDocker = "As in Docker's Engine API."
	if t == reflect.TypeFor[time.Duration]() {
		return &schema{Type: "integer", Format: "int64", Description: "A duration in nanoseconds."}
	}
	if slices.Contains(opaque, t) {
		return &schema{Type: "object", Description: fromDocker, Values: new(schema)}
	}
	s, src := g.underlying(t), g.sourceOf(t)
	s.Description = strings.Replace(src.comment(t.Name()), t.Name(), name, 1)
	var meanings string
	for _, c := range src.enums[t.Name()] {
		s.Enum = append(s.Enum, c.value)
		if text := src.comment(c.name); text != "" {
			meanings += fmt.Sprintf("\n- `%s`: %s", c.value, text)
		}
	}
	if t == reflect.TypeFor[program.Kind]() {
		s.Description += " The list says what the defect's detail is."
	}
	if meanings != "" {
		s.Description += "\n" + meanings
	}
	if t == reflect.TypeFor[satl.DrainStep]() { // only the orchestrator has constants for it
		for step := range orchestrator.DrainVacant + 1 {
			s.Enum = append(s.Enum, step.String())
		}
	}
	if ofDocker(t.PkgPath()) {
		s.Description = fromDocker
	}
	return s
}

// underlying returns the schema of t, without regard to its name.
func (g *generator) underlying(t reflect.Type) *schema {
	switch t.Kind() {
	case reflect.Bool:
		return typed("boolean")
	case reflect.String:
		return typed("string")
	case reflect.Int32, reflect.Uint16:
		return typed("integer")
	case reflect.Int, reflect.Int64, reflect.Uint32, reflect.Uint64:
		return &schema{Type: "integer", Format: "int64"}
	case reflect.Float64:
		return &schema{Type: "number", Format: "double"}
	case reflect.Slice:
		return listOf(g.schemaOf(t.Elem()))
	case reflect.Map:
		return &schema{Type: "object", Values: g.schemaOf(t.Elem())}
	case reflect.Struct:
		s := &schema{Type: "object", Properties: map[string]*schema{}}
		g.addFields(s, t)
		return s
	case reflect.Interface:
		return new(schema)
	}
	g.fail(fmt.Errorf("no schema for %v, of kind %v", t, t.Kind()))
	return new(schema)
}

// addFields adds the fields of a struct to s, with those of embedded structs.
func (g *generator) addFields(s *schema, t reflect.Type) {
	for f := range t.Fields() {
		name, options, _ := strings.Cut(f.Tag.Get("json"), ",")
		if f.Anonymous && name == "" {
			g.addFields(s, f.Type)
			continue
		}
		if !f.IsExported() || name == "-" {
			continue
		}
		name = cmp.Or(name, f.Name)
		held := cmp.Or(rawFields[t.String()+"."+f.Name], f.Type)
		field, wordForNil := g.schemaOf(held), "absent"
		if options != "omitempty" && options != "omitzero" {
			s.Required, wordForNil = append(s.Required, name), "null"
			switch held.Kind() {
			case reflect.Pointer, reflect.Slice, reflect.Map:
				field = &schema{AnyOf: []*schema{field, typed("null")}}
			}
		}
		field.Description = nilWord.ReplaceAllString(g.sourceOf(t).comment(t.Name()+"."+f.Name), wordForNil)
		s.Properties[name] = field
	}
}

// requireNothing makes all fields within the schema of a request optional: satld reads a missing one as its zero value.
func (g *generator) requireNothing(s *schema) {
	if s == nil {
		return
	}
	s.Required = nil
	g.requireNothing(g.schemas[strings.TrimPrefix(s.Ref, schemasAt)])
	g.requireNothing(s.Items)
	g.requireNothing(s.Values)
	for _, choice := range s.AnyOf {
		g.requireNothing(choice)
	}
	for _, field := range s.Properties {
		g.requireNothing(field)
	}
}

func (g *generator) sourceOf(t reflect.Type) source {
	src, read := g.sources[t.PkgPath()]
	if !read {
		var err error
		if src, err = readSource(t.PkgPath()); err != nil {
			g.fail(err)
		}
		g.sources[t.PkgPath()] = src
	}
	return src
}
