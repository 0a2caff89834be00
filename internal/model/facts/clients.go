// SPDX-License-Identifier: BSD-2-Clause

package facts

import "github.com/docker/docker/api/types/swarm"

// itemHasClients is an item of Label.
const itemHasClients = "has-clients"

// HasClients returns Record.HasClients from the labels of a service.
func HasClients(labels map[string]string) bool { return lists(labels[Label], itemHasClients) }

// MarkHasClients adds Record.HasClients to a spec.
func MarkHasClients(spec *swarm.ServiceSpec) { addItem(spec, itemHasClients) }
