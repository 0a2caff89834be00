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

	ServerWasLate  = Statement{try: "It was refused by {other}, which listens by now. To wait for that, give {other} a probe, and name it in depends_on with the condition service_healthy."}
	PasswordAsHost = Statement{try: "It takes a part of a password for the host name. In a URL, write the @ of a password as %40."}
	NameWasLate    = Statement{try: "It could not resolve {other}, which may have no address until it serves. Wait for that with depends_on and the condition service_healthy, and see `satl status {text}`."}
	UnknownName    = Statement{try: "Its log says that a host name is unknown. Correct that name in its settings."}
	KnownNames     = Statement{try: "The other services of the project have these names: {names}."}
)

const itself = "It connects to port {port} of localhost, which is the task itself, but "

// What it says about the task's own settings.
var (
	VariableEmpty = Statement{try: "Its log asks for the variable {text}, which is empty. Give it a value{where variables}."}
	MountReadOnly = Statement{try: "It writes to {path}, which is mounted read-only. Let it write elsewhere, or make that mount writable."}
	RootReadOnly  = Statement{try: "Its root file system is read-only. Mount a tmpfs or a volume on each directory that it writes to, such as /tmp."}
	SecretMissing = Statement{try: "It reads a secret that it does not have. A service gets only the secrets that it lists itself: add that one to the service's secrets, or correct the name."}

	VariableUnset  = Statement{try: "Its log asks for a variable that the service does not set. Add it{where variables}."}
	NotInstalled   = Statement{try: "Its log says that a module, library or program is missing."}
	Install        = Statement{try: "Unless the name is wrong, add it to the image, and {rebuild}."}
	FileMissing    = Statement{try: "Its log says that a file is missing."}
	AddFile        = Statement{try: "Correct the path or the working directory, or add the file to the image."}
	CheckDirectory = Statement{try: "The service sets the working directory {path}: check that its files are there."}
	CheckMounts    = Statement{try: "Check the mount of {text}: a mount hides what the image has in that place."}
	LoginRefused   = Statement{try: "A server refuses its login. Give it the user and the password that the server has. " +
		"A database takes its password from the environment only when it starts with an empty volume: later, change it in the database."}
	BadUsage   = Statement{try: "Its program refuses its arguments. Correct the service's command. If the image has an ENTRYPOINT, the command is appended to that, and does not replace it."}
	Unexpanded = Statement{try: "It gets the name of a variable instead of its value. Only a shell replaces variables, so put its command in quotes after sh -c."}
	NoDatabase = Statement{try: "The server has no database of that name. Correct the name, or create the database. " +
		"The usual images create one from a variable such as POSTGRES_DB, but only when they start with an empty volume."}
	NoTable         = Statement{try: "The database lacks a table. Run the application's migrations, best in a service of their own on which this one depends."}
	NoTLS           = Statement{try: "It speaks TLS to a server that may not. If that is another service, write http:// instead of https:// in its address."}
	LacksCapability = Statement{try: "It lacks a permission, and the service drops capabilities. Add back those that it needs, often CHOWN, DAC_OVERRIDE, SETGID and SETUID, or drop none."}
	PortInUse       = Statement{try: "Its port is in use. In the host's network, its other replicas and the node's programs have the same ports: run one replica, " +
		"or publish the port instead. In any other network, the task itself opens the port twice."}
	Denied = Statement{try: "Its user may not use a file or directory. Give that to the user, with chown in the image or on the host, or let it write to a volume. " +
		"If the service sets a user, check that the image is made for it."}
	InitScriptFailed = Statement{try: "A script in {source} has failed, so the database may be only half set up. Such scripts run only on an empty volume. " +
		"Correct it, and then run it by hand, or delete the volume with its data and deploy again."}
	MountNamed = Statement{try: "Its log names {path}, which is the mount of {source}. Correct the target of that mount, or correct the file and run {restart}."}
)
