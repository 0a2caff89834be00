// SPDX-License-Identifier: BSD-2-Clause

package storepeek

import (
	"fmt"
	"iter"
	"reflect"
	"strconv"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"
)

// EachTask yields all tasks.
func EachTask(tx store.ReadTx) iter.Seq[*api.Task] { return each[api.Task](tx, "task", "id") }

// EachTaskOf yields the tasks of a service.
func EachTaskOf(tx store.ReadTx, serviceID string) iter.Seq[*api.Task] {
	return each[api.Task](tx, "task", "serviceid", serviceID)
}

// EachTaskOn yields the tasks of a node.
func EachTaskOn(tx store.ReadTx, nodeID string) iter.Seq[*api.Task] {
	return each[api.Task](tx, "task", "nodeid", nodeID)
}

// EachTaskInState yields the tasks whose status has a state.
func EachTaskInState(tx store.ReadTx, state api.TaskState) iter.Seq[*api.Task] {
	return each[api.Task](tx, "task", "taskstate", strconv.Itoa(int(state)))
}

// EachService yields all services.
func EachService(tx store.ReadTx) iter.Seq[*api.Service] {
	return each[api.Service](tx, "service", "id")
}

// EachNode yields all nodes.
func EachNode(tx store.ReadTx) iter.Seq[*api.Node] { return each[api.Node](tx, "node", "id") }

// EachNetwork yields all networks.
func EachNetwork(tx store.ReadTx) iter.Seq[*api.Network] {
	return each[api.Network](tx, "network", "id")
}

// EachResource yields the resources whose IDs have a prefix.
func EachResource(tx store.ReadTx, idPrefix string) iter.Seq[*api.Resource] {
	return each[api.Resource](tx, "resource", "id_prefix", idPrefix)
}

func each[T any](tx store.ReadTx, table, index string, key ...any) iter.Seq[*T] {
	return func(yield func(*T) bool) {
		all, err := transaction(tx).Get(table, index, key...)
		if err != nil {
			panic(fmt.Errorf("the schema of SwarmKit's store has changed: %w", err))
		}
		for found := all.Next(); found != nil; found = all.Next() {
			object, ok := found.(*T)
			if !ok { // a resource is the only field of an unexported type
				object = reflect.ValueOf(found).Field(0).Interface().(*T)
			}
			if !yield(object) {
				return
			}
		}
	}
}
