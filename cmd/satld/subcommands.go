// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"fmt"
	"io"

	"github.com/spf13/pflag"

	"satld/internal/host/platform"
)

// subcommand is a command such as `satld validate`. run returns pflag.ErrHelp if the
// arguments contain --help.
type subcommand struct {
	usage, help string
	run         func(args []string, stdout, stderr io.Writer) error
}

var subcommands = map[string]subcommand{
	"doctor": {
		usage: "doctor [flags]",
		help: `Checks this host, and prints the command that fixes each finding: the runtime and its
version, cgroups or racct, address conflicts, forwarding, checksum offload, nftables or
pf, other firewalls, ZFS, protection from the OOM killer, and disk space. The daemon logs
the same findings when it starts, and 'satl info' shows them. It changes nothing, and
works whether or not the daemon runs. Some checks need root. The exit status is 1 if there
is a failure or a warning, or if a check could not run.
`,
		run: withConfig(doctor),
	},
	"validate": {
		usage: "validate [flags]",
		help: `Checks the flags and the configuration file, also against this machine's addresses and
files. It changes nothing, and works while the daemon runs. satld also reads the
configuration file of SatL, the daemon that it can replace: for each key that only SatL
has, such as pf_mode, validate prints satld's key, or that it has no effect.
`,
		run: withConfig(validate),
	},
	"ping": {
		usage: "ping [flags]",
		help: `Exits with status 0 if the daemon answers on --socket within 5 seconds, otherwise
with 1.
`,
		run: withConfig(func(cfg Config, _, _ io.Writer) error { return ping(cfg.Socket) }),
	},
	"reload": {
		usage: "reload [flags]",
		help: `Makes the running daemon read its configuration file and the dashboard's password again.
The exit status is 0 only if all settings are in effect afterwards. Otherwise it names
those that need a restart, or why they cannot be applied. 'satl status' shows them too.
`,
		run: withConfig(reloadCommand),
	},
	"shutdown": {
		usage: "shutdown [flags]",
		help: `Prepares the node for the shutdown of its machine, and returns when that is done. The
running daemon tells load balancers, hands over leadership, has its tasks replaced, and
stops all containers, clients first. It then starts nothing until it is restarted. The
systemd unit and the rc.d script run this when the machine shuts down. The exit status
is 1 if a container still runs after --shutdown-timeout.
`,
		run: withConfig(shutdownCommand),
	},
	"cleanup": {
		usage: "cleanup [flags]",
		help: `Removes what a stopped daemon has left on this machine: all containers with their
data and logs, network interfaces, and packet filter rules. Images and the cluster's
store stay in the state directory. Running containers first get their stop signals and
grace periods, within --shutdown-timeout. With --no-grace they are killed at once.
`,
		run: cleanupCommand,
	},
	"dataset": {
		usage: "dataset [flags]",
		help: `Moves the state directory to a ZFS dataset of its own, outside the boot environment
(FreeBSD). First run 'satld shutdown', and stop the daemon. The original stays beside
it, with the suffix .moved. If the command is interrupted, run it again, or just start
the daemon. A new installation gets its dataset without this command.
`,
		run: withConfig(giveDataset),
	},
	"restore": {
		usage: "restore FILE [flags]",
		help: `Restores a cluster from FILE, a backup made by 'satl swarm backup'. This node becomes
its only manager. The daemon must be stopped, and the state directory must not hold a
cluster already. If the backup is encrypted, satld reads its passphrase, or the unlock key
that the cluster had, from the terminal or standard input.
`,
		run: restore,
	},
}

// withConfig makes a subcommand of a function that takes no arguments but the configuration.
func withConfig(run func(cfg Config, stdout, stderr io.Writer) error) func([]string, io.Writer, io.Writer) error {
	return func(args []string, stdout, stderr io.Writer) error {
		cfg, err := load(platform.OS, args)
		if err != nil {
			return err
		}
		return run(cfg, stdout, stderr)
	}
}

const sameFlags = `Use the same flags and configuration file as for the daemon, see 'satld --help'.
`

func helpFlags() *pflag.FlagSet {
	c := defaults(platform.OS)
	flags := pflag.NewFlagSet("satld", pflag.ContinueOnError)
	flags.String("config", defaultConfigFile(platform.OS), "configuration `file`, in TOML")
	c.register(flags)
	return flags
}

// printHelp prints the help of satld itself.
func printHelp(w io.Writer) {
	fmt.Fprint(w, `Usage: satld [flags]
       satld COMMAND [flags]

satld runs services as FreeBSD jails or Linux containers. Control it with satl, the
Docker CLI or any other Docker client, over a unix socket. It needs no setup: a new
daemon is a cluster of one node.

Commands:
  doctor         Check this host, and print the commands that fix it
  validate       Check the flags and the configuration file
  ping           Check that the daemon answers
  reload         Apply changes of the configuration file to the running daemon
  shutdown       Stop all containers in order, before the machine shuts down
  restore FILE   Restore the cluster from a backup, while the daemon is stopped
  dataset        Move the state directory to its own ZFS dataset, while the daemon is stopped
  cleanup        Remove containers, interfaces and packet filter rules, while the daemon
                 is stopped
  version        Print the version

Flags:
`)
	fmt.Fprint(w, helpFlags().FlagUsagesWrapped(110))
	fmt.Fprint(w, `
The configuration file has a key for each flag except --config and --force-new-cluster:
log_level for --log-level, and interval in the table [node_health] for
--node-health-interval. Flags override the file.

Signals:
  SIGTERM, SIGINT   Stop the daemon; tasks keep running, and the next daemon adopts them
  SIGHUP            Reload the configuration file, like 'satld reload'

Exit status: 0 if stopped by a signal, 1 after a failure, 2 for invalid flags or values.

Example, a second daemon beside the default one:
  satld --socket /tmp/satl.sock --state-dir /tmp/satl --listen-addr 127.0.0.1:2378 \
    --network-name satl1 --network-pool 10.99.0.0/17 --overlay-pool 10.99.128.0/17
  docker -H unix:///tmp/satl.sock service ls
`)
}
