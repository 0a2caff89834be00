// SPDX-License-Identifier: BSD-2-Clause

// Package openapi generates docs/reference/openapi.yaml from the types of /satl/v1 and their comments, and
// checks requests and responses against that file. A new route needs an entry in routes.go.
package openapi

import (
	"errors"
	"maps"
	"net/http"
	"regexp"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v4"

	"satld/internal/model/refusal"
)

// Prefix begins the path of each request. The paths in the file lack it.
const Prefix = "/satl/v1"

const preamble = `# Generated from the Go types by: SATL_TEST_UPDATE=1 go test ./api
openapi: 3.1.0
info:
  title: satld's own API
  version: "1"
  license: {name: BSD-2-Clause, identifier: BSD-2-Clause}
  description: >-
    satld serves these requests beside Docker's Engine API, on the same unix socket (/var/run/satl.sock).
    Durations in bodies are in nanoseconds. Later releases may add fields, and values of enums.
servers:
  - url: http://satl` + Prefix + `
security: [] # the permissions of the socket control access
`

// document and the following types are the parts of OpenAPI that the file uses.
type document struct {
	Paths      map[string]map[string]operation // by path and by method, in lower case
	Components struct {
		Responses map[string]response
		Schemas   map[string]*schema
	}
}

type operation struct {
	ID          string   `yaml:"operationId"`
	Tags        []string `yaml:",flow"`
	Summary     string
	Description string              `yaml:",omitempty"`
	Parameters  []parameter         `yaml:",omitempty"`
	RequestBody requestBody         `yaml:"requestBody,omitempty"`
	Responses   map[string]response // by status
}

type parameter struct {
	Name        string
	In          string
	Required    bool `yaml:",omitempty"`
	Description string
	Schema      *schema `yaml:",flow"`
}

type requestBody struct {
	Required bool
	Content  content
}

type response struct {
	Ref         string  `yaml:"$ref,omitempty"`
	Description string  `yaml:",omitempty"`
	Content     content `yaml:",omitempty"`
}

// content describes a body for each of its media types.
type content map[string]media

type media struct {
	Schema *schema `yaml:",omitempty"`
	Lines  bool    `yaml:"x-json-lines,omitempty"` // Schema applies to each line
}

const (
	mediaJSON   = "application/json"
	mediaTar    = "application/x-tar"
	mediaBinary = "application/octet-stream"

	responsesAt = "#/components/responses/"
	schemasAt   = "#/components/schemas/"
)

// variable matches a variable in a path.
var variable = regexp.MustCompile(`\{(\w+)\}`)

// Generate returns the text of the file. It reads the source of the types, so it must run inside the module.
func Generate() ([]byte, error) {
	g := newGenerator()
	doc := document{Paths: map[string]map[string]operation{}}
	for _, r := range routes {
		method, path, _ := strings.Cut(r.request, " ")
		if doc.Paths[path] == nil {
			doc.Paths[path] = map[string]operation{}
		}
		op := r.operation(g)
		doc.Paths[path][strings.ToLower(method)] = op
		if r.forBalancers {
			maps.Copy(doc.Paths[path], headAndOptions(op))
		}
	}
	doc.Components.Responses = map[string]response{"Error": {
		Description: "The request is invalid (400), its object does not exist (404) or is in the wrong state (409), " +
			"satld has failed (500) or lacks the feature (501), or it needs a manager, a leader or another node (503).",
		Content: jsonOf[refusal.Response]().content(g),
	}}
	doc.Components.Schemas = g.schemas

	text, err := yaml.Dump(doc, yaml.WithV3Defaults(), yaml.WithIndent(2), yaml.WithLineWidth(-1))
	return append([]byte(preamble), text...), errors.Join(g.err, err)
}

func (r route) operation(g *generator) operation {
	resource := strings.Split(r.request, "/")[1]
	op := operation{
		ID: r.id, Tags: []string{resource}, Summary: r.summary, Description: r.details,
		RequestBody: requestBody{Content: r.in.content(g)},
		Responses:   map[string]response{"default": {Ref: responsesAt + "Error"}},
	}
	for _, m := range variable.FindAllStringSubmatch(r.request, -1) {
		op.Parameters = append(op.Parameters, parameter{Name: m[1], In: "path", Required: true, Description: variables[m[1]], Schema: typed("string")})
	}
	op.Parameters = append(op.Parameters, r.params...)
	for _, m := range op.RequestBody.Content {
		op.RequestBody.Required = !r.optional
		g.requireNothing(m.Schema)
	}
	statuses := []int{r.status}
	if r.forBalancers {
		statuses = append(statuses, http.StatusServiceUnavailable)
	}
	for _, status := range statuses {
		op.Responses[strconv.Itoa(status)] = response{Description: http.StatusText(status), Content: r.out.content(g)}
	}
	return op
}

// headAndOptions returns the other methods that load balancers may use for a check.
func headAndOptions(get operation) map[string]operation {
	head, options := get, get
	head.ID, options.ID = get.ID+"Head", get.ID+"Options"
	head.Responses = map[string]response{"default": {Description: "An error"}}
	for status, r := range get.Responses {
		if r.Ref == "" {
			head.Responses[status] = response{Description: r.Description}
		}
	}
	return map[string]operation{"head": head, "options": options}
}

func (b body) content(g *generator) content {
	c := content{}
	if b.json != nil {
		c[mediaJSON] = media{Schema: g.schemaOf(b.json), Lines: b.lines}
	}
	for _, name := range b.binary {
		c[name] = media{}
	}
	return c
}
