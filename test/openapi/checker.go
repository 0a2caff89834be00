// SPDX-License-Identifier: BSD-2-Clause

package openapi

import (
	"bytes"
	"errors"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/santhosh-tekuri/jsonschema/v6"
	"go.yaml.in/yaml/v4"
)

// Checker compares requests and responses with the file. It is stricter than a client should be: it refuses
// fields that the file lacks. It is not safe for concurrent use.
type Checker struct {
	doc        document
	operations []string
	matcher    *http.ServeMux // its patterns are the operations
	compiler   *jsonschema.Compiler
}

// Exchange is a request with its response.
type Exchange struct {
	Request        *http.Request
	Response       *http.Response
	Sent, Received []byte // their bodies
}

// resource is the name of the file in the compiler.
const resource = "urn:openapi"

// Load reads the file.
func Load(file string) (*Checker, error) {
	text, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	c := &Checker{matcher: http.NewServeMux(), compiler: jsonschema.NewCompiler()}
	var tree map[string]any // the form that the compiler takes
	if err := errors.Join(yaml.Unmarshal(text, &c.doc), yaml.Unmarshal(text, &tree)); err != nil {
		return nil, fmt.Errorf("read %s: %w", file, err)
	}
	for path, methods := range c.doc.Paths {
		for method := range methods {
			name := strings.ToUpper(method) + " " + Prefix + path
			c.operations = append(c.operations, name)
			c.matcher.Handle(name, http.NotFoundHandler())
		}
	}
	refuseUnknownFields(tree)
	c.compiler.AssertFormat()
	c.compiler.AssertContent()
	return c, c.compiler.AddResource(resource, tree)
}

func refuseUnknownFields(tree map[string]any) {
	if tree["properties"] != nil {
		tree["additionalProperties"] = false
	}
	for _, child := range tree {
		if child, ok := child.(map[string]any); ok {
			refuseUnknownFields(child)
		}
	}
}

// Operations returns the names of all operations, such as "GET /satl/v1/apps/{app}".
func (c *Checker) Operations() []string { return slices.Sorted(slices.Values(c.operations)) }

// Operation returns the name of a request's operation, or "" if the file has none.
func (c *Checker) Operation(r *http.Request) string {
	_, name := c.matcher.Handler(r)
	return name
}

// Check returns an error unless the file describes the response, and also the request if satld has accepted it.
func (c *Checker) Check(e Exchange) error {
	method, path, found := strings.Cut(c.Operation(e.Request), " "+Prefix)
	if !found {
		return errors.New("unknown operation")
	}
	method = strings.ToLower(method)
	op, at := c.doc.Paths[path][method], "#/paths/"+escape(path)+"/"+method
	if e.Response.StatusCode < http.StatusBadRequest {
		if err := c.checkRequest(op, at, e); err != nil {
			return fmt.Errorf("request: %w", err)
		}
	}
	return c.checkResponse(op, at, e)
}

// checkRequest checks the query and the body. Here and below, at is the JSON pointer to the first argument.
func (c *Checker) checkRequest(op operation, at string, e Exchange) error {
	for name := range e.Request.URL.Query() {
		if !slices.ContainsFunc(op.Parameters, func(p parameter) bool { return p.In == "query" && p.Name == name }) {
			return fmt.Errorf("unknown parameter %s", name)
		}
	}
	if len(e.Sent) == 0 && !op.RequestBody.Required {
		return nil
	}
	return c.checkBody(op.RequestBody.Content, at+"/requestBody/content", e.Request.Header, e.Sent)
}

func (c *Checker) checkResponse(op operation, at string, e Exchange) error {
	status := strconv.Itoa(e.Response.StatusCode)
	if _, listed := op.Responses[status]; !listed {
		if e.Response.StatusCode < http.StatusBadRequest {
			return fmt.Errorf("unknown status %s", status)
		}
		status = "default"
	}
	want, at := op.Responses[status], at+"/responses/"+status
	if name, ok := strings.CutPrefix(want.Ref, responsesAt); ok {
		want, at = c.doc.Components.Responses[name], want.Ref
	}
	if len(e.Received) == 0 && len(want.Content) == 0 {
		return nil
	}
	return c.checkBody(want.Content, at+"/content", e.Response.Header, e.Received)
}

func (c *Checker) checkBody(want content, at string, h http.Header, data []byte) error {
	name := h.Get("Content-Type")
	m, listed := want[name]
	if !listed {
		return fmt.Errorf("unexpected body of type %q", name)
	}
	if m.Schema == nil {
		return nil
	}
	compiled, err := c.compiler.Compile(resource + at + "/" + escape(name) + "/schema")
	if err != nil {
		return err
	}
	texts := [][]byte{data}
	if m.Lines {
		texts = bytes.Split(bytes.TrimSpace(data), []byte("\n"))
	}
	for _, text := range texts {
		value, err := jsonschema.UnmarshalJSON(bytes.NewReader(text))
		if err != nil {
			return fmt.Errorf("invalid JSON: %w", err)
		}
		if err := compiled.Validate(value); err != nil {
			return err
		}
	}
	return nil
}

// escape returns a key as an element of a JSON pointer.
func escape(key string) string { return strings.ReplaceAll(key, "/", "~1") }
