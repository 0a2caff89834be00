// SPDX-License-Identifier: BSD-2-Clause

// Package storepeek reads objects of SwarmKit's store without the deep copy that the store makes
// for each read. It is for loops that read many objects and change few.
//
// A result is a shallow copy: its own fields may be assigned, but the maps, slices and messages
// that they refer to are the store's, and must not be modified. That includes sorting them, and
// passing them to code that fills in defaults. Call Copy first, or read with package store.
//
// The functions named Each yield the store's own objects, of which nothing may be modified. Writing
// one back modifies it too. They allocate nothing for an object, and it has the same address until it changes.
package storepeek

import (
	"fmt"
	"reflect"
	"strconv"
	"strings"

	"github.com/hashicorp/go-memdb"
	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"
)

// Task returns a task, or nil.
func Task(tx store.ReadTx, id string) *api.Task { return first[api.Task](tx, "task", "id", id) }

// Tasks returns all tasks. Like all lists of this package, it has the order of the store's own.
func Tasks(tx store.ReadTx) []*api.Task { return find[api.Task](tx, "task", "id") }

// TasksOf returns the tasks of a service.
func TasksOf(tx store.ReadTx, serviceID string) []*api.Task {
	return find[api.Task](tx, "task", "serviceid", serviceID)
}

// TasksOn returns the tasks of a node.
func TasksOn(tx store.ReadTx, nodeID string) []*api.Task {
	return find[api.Task](tx, "task", "nodeid", nodeID)
}

// TasksIn returns the tasks in a slot of a service.
func TasksIn(tx store.ReadTx, serviceID string, slot uint64) []*api.Task {
	return find[api.Task](tx, "task", "slot", serviceID+"\x00"+strconv.FormatUint(slot, 10))
}

// Service returns a service, or nil.
func Service(tx store.ReadTx, id string) *api.Service {
	return first[api.Service](tx, "service", "id", id)
}

// ServiceNamed returns the service that has a name in any case, or nil.
func ServiceNamed(tx store.ReadTx, name string) *api.Service {
	return first[api.Service](tx, "service", "name", strings.ToLower(name))
}

// Services returns all services.
func Services(tx store.ReadTx) []*api.Service { return find[api.Service](tx, "service", "id") }

// Node returns a node, or nil.
func Node(tx store.ReadTx, id string) *api.Node { return first[api.Node](tx, "node", "id", id) }

// Nodes returns all nodes.
func Nodes(tx store.ReadTx) []*api.Node { return find[api.Node](tx, "node", "id") }

// Cluster returns the cluster, or nil.
func Cluster(tx store.ReadTx) *api.Cluster {
	return first[api.Cluster](tx, "cluster", "name", store.DefaultClusterName)
}

// Secrets returns all secrets.
func Secrets(tx store.ReadTx) []*api.Secret { return find[api.Secret](tx, "secret", "id") }

// Configs returns all configs.
func Configs(tx store.ReadTx) []*api.Config { return find[api.Config](tx, "config", "id") }

// Resources returns the resources of a kind.
func Resources(tx store.ReadTx, kind string) []*api.Resource {
	return find[api.Resource](tx, "resource", "kind", kind)
}

func first[T any](tx store.ReadTx, table, index, key string) *T {
	found, err := transaction(tx).First(table, index, key)
	if err != nil {
		panic(fmt.Errorf("the schema of SwarmKit's store has changed: %w", err))
	}
	if found == nil {
		return nil
	}
	shallow := *found.(*T)
	return &shallow
}

func find[T any](tx store.ReadTx, table, index string, key ...any) (list []*T) {
	for object := range each[T](tx, table, index, key...) {
		shallow := *object
		list = append(list, &shallow)
	}
	return list
}

// transaction returns the database's transaction, which SwarmKit does not export. It is the first
// field of a store.ReadTx, which in turn is the first field of a store.Tx.
func transaction(tx store.ReadTx) *memdb.Txn {
	v := reflect.Indirect(reflect.ValueOf(tx))
	for v.Kind() == reflect.Struct {
		v = v.Field(0)
	}
	if v.Type() != reflect.TypeFor[*memdb.Txn]() {
		panic(fmt.Errorf("the transactions of SwarmKit's store have changed: %T begins with a %v", tx, v.Type()))
	}
	return (*memdb.Txn)(v.UnsafePointer())
}
