// SPDX-License-Identifier: BSD-2-Clause

package problem

// What a task's log says about another service. No row quotes the log, because not everyone who sees advice may read that.
var (
	UsesLocalhost            = Statement{try: itself + "{any name} listens on that port. Use the host name {any name} instead{variables}."}
	UsesPublishedOnLocalhost = Statement{try: itself + "{other} publishes that port. Use the host name {other} and port {target} instead{variables}."}
	ServerOnLoopback         = Statement{try: "It connects to port {port} of {other}, which listens there only on its loopback. Let {other} listen on all addresses, 0.0.0.0."}
	UsesPublishedPort        = Statement{try: "It connects to port {port} of {other}, but that port is published only for clients outside the project. Use port {target} instead."}
	UsesWrongPort            = Statement{try: "It connects to port {port} of {other}, but {other} listens on {ports}. Correct the port."}
	NoCommonNetwork          = Statement{try: "It cannot resolve a host name, and shares no network with {other}. List a common network under networks of both services: " +
		"a service without that key is only in the network default."}
)

const itself = "It connects to port {port} of localhost, which is the task itself, but "

// What it says about the task's own settings.
var (
	VariableEmpty = Statement{try: "Its log asks for the variable {text}, which is empty. Give it a value{where variables}."}
	MountReadOnly = Statement{try: "It writes to {path}, which is mounted read-only. Let it write elsewhere, or make that mount writable."}
	RootReadOnly  = Statement{try: "Its root file system is read-only. Mount a tmpfs or a volume on each directory that it writes to, such as /tmp."}
	SecretMissing = Statement{try: "It reads a secret that it does not have. A service gets only the secrets that it lists itself: add that one to the service's secrets, or correct the name."}
)
