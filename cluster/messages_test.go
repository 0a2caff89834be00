// SPDX-License-Identifier: BSD-2-Clause

package cluster

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"io"
	"maps"
	"math"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"

	gogoproto "github.com/gogo/protobuf/proto"
	"github.com/gogo/protobuf/protoc-gen-gogo/descriptor"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"satld/cluster/allocator"
	"satld/cluster/peers"
)

// method is a method of a gRPC service.
type method struct {
	name    string       // /package.Service/Method
	request reflect.Type // a struct; nil for those of satl.Peer
}

// methodsOf returns the methods that are registered with a server, by service.
func methodsOf(t testing.TB, server *grpc.Server) (out [][]method) {
	t.Helper()
	services := server.GetServiceInfo()
	for _, service := range slices.Sorted(maps.Keys(services)) {
		info := services[service]
		requests := map[string]reflect.Type{}
		if file, ok := info.Metadata.(string); ok {
			requests = requestsOf(t, file, service)
		}
		var methods []method
		for _, m := range info.Methods {
			request := requests[m.Name]
			if request == nil && service != "satl.Peer" {
				t.Fatalf("the request of %s/%s is not known", service, m.Name)
			}
			methods = append(methods, method{"/" + service + "/" + m.Name, request})
		}
		slices.SortFunc(methods, func(a, b method) int { return strings.Compare(a.name, b.name) })
		out = append(out, methods)
	}
	return out
}

func requestsOf(t testing.TB, file, service string) map[string]reflect.Type {
	t.Helper()
	packed, err := gzip.NewReader(bytes.NewReader(gogoproto.FileDescriptor(file)))
	if err != nil {
		t.Fatal(err)
	}
	b, err := io.ReadAll(packed)
	if err != nil {
		t.Fatal(err)
	}
	d := new(descriptor.FileDescriptorProto)
	if err := gogoproto.Unmarshal(b, d); err != nil {
		t.Fatal(err)
	}
	out := map[string]reflect.Type{}
	for _, s := range d.Service {
		if d.GetPackage()+"."+s.GetName() != service {
			continue
		}
		for _, m := range s.Method {
			if typ := gogoproto.MessageType(strings.TrimPrefix(m.GetInputType(), ".")); typ != nil {
				out[m.GetName()] = typ.Elem()
			}
		}
	}
	return out
}

// generator creates random, nearly valid messages.
type generator struct {
	*rand.Rand
	words []string // that mean something in the cluster: IDs, tokens
	// usual has valid values for fields that random ones rarely match, by field
	// name.
	usual map[string]string
	csr   []byte
}

// write returns an encoded message for a method, and the call's name for one of
// satl.Peer.
func (g generator) write(m method, calls []string) (message []byte, call string) {
	if m.request == nil {
		call = calls[g.IntN(len(calls))]
		message, _ = proto.Marshal(&wrapperspb.BytesValue{Value: g.body()}) // cannot fail
	} else {
		v := reflect.New(m.request)
		g.fill(v.Elem(), 0)
		message, _ = gogoproto.Marshal(v.Interface().(gogoproto.Message)) // what it cannot write is sent as nothing
	}
	if len(message) > 0 && g.IntN(10) == 0 {
		message = bytes.Clone(message)
		message[g.IntN(len(message))] ^= byte(1 + g.IntN(255))
	}
	return message, call
}

func (g generator) word() string {
	switch g.IntN(12) {
	case 0:
		return ""
	case 1:
		return strings.Repeat("\x00\xff", 1+g.IntN(500))
	}
	return g.words[g.IntN(len(g.words))]
}

// body returns the JSON of a call between nodes.
func (g generator) body() []byte {
	report := peers.Report{Boot: g.word(), Seq: g.Uint64(), Tasks: map[string]peers.State{g.word(): peers.State(g.word())}}
	values := []any{
		allocator.Attachment{Network: g.word(), Container: g.word()}, taskReport{Task: g.word(), Report: []byte(`{}`)}, g.word(), report,
		joinRequest{Addr: g.word()}, taskReadiness{Task: g.word()}, addrCheck{}, struct{}{}, nil, g.number(), []byte(g.word()),
	}
	b, _ := json.Marshal(values[g.IntN(len(values))]) // cannot fail
	return b
}

func (g generator) number() int64 {
	edges := []int64{0, 1, -1, 2, 64, 512, 1 << 20, math.MaxInt32, math.MinInt32, math.MaxInt64, math.MinInt64}
	return edges[g.IntN(len(edges))]
}

// fill sets a field, or all fields of a message.
func (g generator) fill(v reflect.Value, depth int) {
	switch v.Kind() {
	case reflect.Struct:
		for i := range v.NumField() {
			f := v.Type().Field(i)
			usual, known := g.usual[f.Name]
			_, enum, isEnum := strings.Cut(f.Tag.Get("protobuf"), ",enum=")
			switch {
			case strings.HasPrefix(f.Name, "XXX_"):
			case known && f.Type.Kind() == reflect.String && g.IntN(8) > 0:
				v.Field(i).SetString(usual)
			case isEnum && f.Type.Kind() == reflect.Int32 && g.IntN(16) > 0:
				values := slices.Sorted(maps.Values(gogoproto.EnumValueMap(enum)))
				v.Field(i).SetInt(int64(values[g.IntN(len(values))]))
			case f.Type.Kind() == reflect.Interface:
				g.choose(v, v.Field(i), depth)
			default:
				g.fill(v.Field(i), depth+1)
			}
		}
	case reflect.Pointer:
		if depth < 12 && g.IntN(5) > 0 {
			v.Set(reflect.New(v.Type().Elem()))
			g.fill(v.Elem(), depth+1)
		}
	case reflect.Slice:
		if v.Type().Elem().Kind() == reflect.Uint8 {
			v.SetBytes([]byte(g.word()))
			if g.IntN(2) == 0 {
				v.SetBytes(g.csr)
			}
			return
		}
		for range max(0, g.IntN(7)-3) {
			e := reflect.New(v.Type().Elem()).Elem()
			if e.Kind() == reflect.Pointer { // the wire knows no nil in a list
				e.Set(reflect.New(e.Type().Elem()))
				g.fill(e.Elem(), depth+1)
			} else {
				g.fill(e, depth+1)
			}
			v.Set(reflect.Append(v, e))
		}
	case reflect.Map:
		v.Set(reflect.MakeMap(v.Type()))
		key, value := reflect.New(v.Type().Key()).Elem(), reflect.New(v.Type().Elem()).Elem()
		g.fill(key, depth+1)
		g.fill(value, depth+1)
		v.SetMapIndex(key, value)
	case reflect.String:
		v.SetString(g.word())
	case reflect.Bool:
		v.SetBool(g.IntN(2) == 0)
	case reflect.Int32, reflect.Int64:
		v.SetInt(g.number())
	case reflect.Uint32, reflect.Uint64:
		v.SetUint(uint64(g.number()))
	case reflect.Float32, reflect.Float64:
		v.SetFloat(g.NormFloat64())
	}
}

// choose sets one of the fields of a oneof.
func (g generator) choose(message, field reflect.Value, depth int) {
	of := message.Addr().Interface().(interface{ XXX_OneofWrappers() []any })
	if depth > 12 || g.IntN(5) == 0 {
		return
	}
	var kinds []reflect.Type
	for _, w := range of.XXX_OneofWrappers() {
		if t := reflect.TypeOf(w); t.AssignableTo(field.Type()) {
			kinds = append(kinds, t)
		}
	}
	field.Set(reflect.New(kinds[g.IntN(len(kinds))].Elem()))
	g.fill(field.Elem().Elem(), depth+1)
}
