// SPDX-License-Identifier: BSD-2-Clause

package main

// form is a form of a command line. A word in capitals stands for any argument
// that is not an option, and "..." for any number of arguments.
type form struct {
	words string
	run   func(*call) error
}

// forms are the command lines that satld and its tests use. Any other one fails
// the test.
var forms []form

func init() {
	const oci = "ocijail --root ROOT --log-format json "
	const inet6 = " inet6 ADDR alias no_dad -accept_rtadv auto_linklocal -ifdisabled"
	forms = []form{
		{"ocijail --version", ocijailVersion},
		{oci + "create -b BUNDLE --pid-file PIDFILE ID", create},
		{oci + "create -b BUNDLE --pid-file PIDFILE --console-socket CONSOLE ID", create},
		{oci + "start ID", start},
		{oci + "exec ID --process PROCESS", execute},
		{oci + "exec ID --process PROCESS --pid-file PIDFILE -d", executeDetached},
		{oci + "exec ID --process PROCESS --pid-file PIDFILE -d -t --console-socket CONSOLE", executeDetached},
		{oci + "delete ID", remove},
		{"jls -d -h jid name dying path", jls},
		{"jail -R NAME", jail},
		{"ps -ax -o jid= -o pid= -o stat=", ps},
		{"ps -J NAME -o pid=", psOfJail},
		{"ps -S -J NAME -o time=", psTimes},
		{"rctl", rctl},
		{"rctl -a RULE", rctl},
		{"rctl -r FILTER", rctl},
		{"rctl -u FILTER", rctlUsage},
		{"devfs rule showsets", showRulesets},
		{"devfs rule -s SET show", onRuleset(showRules)},
		{"devfs rule -s SET add NUMBER ...", onRuleset(addRule)},
		{"devfs rule -s SET delset", onRuleset(deleteRuleset)},
		{"cpuset -l CPUS -j JID", cpuset},
		{"netstat -j NAME -ibn --libxo json", netstatJail},
		{"netstat -j NAME -anxW --libxo json", netstatSockets},
		{"netstat -j NAME -s -f inet --libxo json", netstatCounters},
		{"sysctl -n OID", sysctl},
		{"sysctl -nx OID", sysctl},
		{"kldstat -q -m linux64elf", kldstat},
		{"pkg --config FILE --rootdir ROOT -o DBDIR -o CACHEDIR install -y ...", installPackages},
		{"pkg --config FILE --rootdir ROOT -o DBDIR -o CACHEDIR -o ABI install -y ...", installPackages},

		{"mount -p", mountTable},
		{"mount -t TYPE FROM DIR", mount},
		{"mount -t TYPE -o OPTIONS FROM DIR", mount},
		{"umount DIR", umount},
		{"zfs create ...", zfsCreate},
		{"zfs clone ...", zfsClone},
		{"zfs snapshot SNAPSHOT", zfsSnapshot},
		{"zfs mount NAME", zfsMount},
		{"zfs unmount NAME", zfsUnmount},
		{"zfs destroy NAME", zfsDestroy},
		{"zfs destroy -d SNAPSHOT", zfsDestroySnapshot},
		{"zfs destroy -r NAME", zfsDestroyAll},
		{"zfs hold TAG SNAPSHOT", zfsHold},
		{"zfs release TAG SNAPSHOT", zfsHold},
		{"zfs set ...", zfsSet},
		{"zfs rollback SNAPSHOT", zfsRollback},
		{"zfs rollback -r SNAPSHOT", zfsRollback},
		{"zfs send -L -c SNAPSHOT", zfsSend},
		{"zfs send -L -c -i BASE SNAPSHOT", zfsSend},
		{"zfs receive -u ...", zfsReceive},
		{"zfs list -H -p -o COLUMNS NAME", zfsList},
		{"zfs list -H -p -t filesystem -o COLUMNS NAME", zfsList},
		{"zfs list -H -p -t TYPES -o COLUMNS -r NAME", zfsListAll},
		{"zfs get -H -o source mountpoint NAME", zfsMountpointSource},
		{"zfs holds -H SNAPSHOT", zfsHolds},
		{"zfs bookmark SNAPSHOT BOOKMARK", zfsBookmark},
		{"zfs rename NAME NEW", zfsRename},
		{"zfs send -p SNAPSHOT", zfsSend},

		{"ifconfig -a", ifconfigAll},
		{"ifconfig IF", ifconfigShow},
		{"ifconfig -j JAIL IF", ifconfigShow},
		{"ifconfig IF addr", ifconfigAddr},
		{"ifconfig IF create", ifconfigCreate},
		{"ifconfig IF create vxlanid VNI vxlanlocal LOCAL vxlanremote REMOTE vxlanlocalport 4789 vxlanremoteport 4789 -vxlanlearn", ifconfigCreate},
		{"ifconfig -j JAIL IF create", createTunnel},
		{"ifconfig IF destroy", ifconfigDestroy},
		{"ifconfig IF" + inet6, ifconfigInet6},
		{"ifconfig -j JAIL IF" + inet6, ifconfigInet6},
		{"ifconfig IF ...", ifconfigSet},
		{"ifconfig -j JAIL IF ...", ifconfigSet},
		{"route -j JAIL add default GATEWAY", route},
		{"route -j JAIL add -inet6 default GATEWAY", route},
		{"route -j JAIL change default GATEWAY", route},
		{"route -j JAIL change -inet6 default GATEWAY", route},
		{"route -n get ADDR", routeGet},
		{"netstat -rn", netstat},
		{"netstat -rn -f inet", netstat},
		{"arp -an -i IF", arp},
		{"arp -d ADDR", unpublish},
		{"arp -f /dev/stdin", publish},
		{"ndp -an", ndp},
		{"ndp -d ADDR", unpublish},
		{"ndp -f /dev/stdin", publish},

		{"pfctl -a ANCHOR -f -", pfLoad},
		{"pfctl -a ANCHOR -F all", pfFlush},
		{"pfctl -a ANCHOR -s Tables", pfTables},
		{"pfctl -a ANCHOR -P -s KIND", pfRules},
		{"pfctl -s info", pfInfo},
		{"pfctl -s Interfaces -v", pfInterfaces},
		{"pfctl -s KIND", pfRules},
		{"pfctl -a ANCHOR -t TABLE -T show", pfTable},
		{"pfctl -a ANCHOR -t TABLE -T kill", pfKillTable},
		{"pfctl -a ANCHOR -t TABLE -T replace ...", pfReplace},
		{"pfctl -ss -vv", pfStates},
		{"pfctl -k id -k ID", pfKill},
	}
}
