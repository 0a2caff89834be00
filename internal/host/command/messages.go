// SPDX-License-Identifier: BSD-2-Clause

package command

// Message is a failure that a tool reports only as text. Callers test for it with errors.Is. Each
// tool has one table of them: in the package that runs it, or below if several do.
type Message string

func (m Message) Error() string { return string(m) }

// Messages of FreeBSD's ifconfig(8), route(8) and sysctl(8).
const (
	ErrNoInterface     Message = "does not exist"
	ErrInterfaceExists Message = "already exists"
	ErrNoRoute         Message = "not in table"
	ErrRouteExists     Message = "already in table"
	ErrFileExists      Message = "File exists"         // for either, in some releases
	ErrNoJailOption    Message = "illegal option -- j" // before FreeBSD 14.0
	ErrUnknownOID      Message = "unknown oid"
)
