// SPDX-License-Identifier: BSD-2-Clause

package remedy

import (
	"fmt"
	"strings"
)

// Setting is something about a service that advice may ask to change.
type Setting int

// The settings. TestAdviceCures needs a broken project for each.
const (
	NoProbe Setting = iota
	ProbeCommand
	ProbeInherit
	ProbeTCP
	ProbeHTTP
	ProbeHTTPS
	ProbePort
	ProbePass
	ProbeAction
	StartPeriod
	StartLimit
	ReplaceAfter
	ReadyTCP
	ReadyHTTP
	ReadyPort
	ReadyPass
	ReadyStartLimit
	Requires
	Policy
	FailOpen
	NotReady
	MemoryLimit
	CPULimit
	ProcessLimit
	ReservedMemory
	ReservedCPU
	OpenFiles
	User
	Ports
	RoutePort
	Replicas
	ReplicasPerNode
	NoRestart
	AlwaysRestart
	RestartWindow
	UpdateOrder
	RollbackOrder
	UpdateMonitor
	RollbackMonitor
	JobTimeout
	JobOverdue

	SettingCount // how many there are
)

// spelling is how the two clients write a setting.
type spelling struct {
	flag  string // of `satl service update`, with %s for the value
	key   string // in a service of a Compose file, with slashes between its levels
	value string // in the file, if the setting has only one
	plain bool   // its values are numbers, times or keywords, which need no quotes
	rival string // another key for the same thing, which the daemon cannot tell from this one
}

var spellings = [SettingCount]spelling{
	NoProbe:         {flag: "--no-healthcheck", key: "healthcheck/disable", value: "true", plain: true},
	ProbeCommand:    {flag: "--health-cmd %s", key: "healthcheck/test"},
	ProbeInherit:    {flag: "--health-inherit", key: "labels/satl.health.inherit", value: "true"},
	ProbeTCP:        {flag: "--health-tcp %s", key: "labels/satl.health.tcp"},
	ProbeHTTP:       {flag: "--health-http %s", key: "labels/satl.health.http"},
	ProbeHTTPS:      {flag: "--health-https %s", key: "labels/satl.health.https"},
	ProbePort:       {flag: "--health-port %s", key: "labels/satl.health.http.port"},
	ProbePass:       {flag: "--health-pass %s", key: "labels/satl.health.http.pass"},
	ProbeAction:     {flag: "--health-action %s", key: "labels/satl.health.action"},
	StartPeriod:     {flag: "--health-start-period %s", key: "healthcheck/start_period", plain: true},
	StartLimit:      {flag: "--health-start-limit %s", key: "labels/satl.health.start-limit"},
	ReplaceAfter:    {flag: "--health-replace-after %s", key: "labels/satl.health.replace-after"},
	ReadyTCP:        {flag: "--ready-tcp %s", key: "labels/satl.ready.tcp"},
	ReadyHTTP:       {flag: "--ready-http %s", key: "labels/satl.ready.http"},
	ReadyPort:       {flag: "--ready-port %s", key: "labels/satl.ready.http.port"},
	ReadyPass:       {flag: "--ready-pass %s", key: "labels/satl.ready.http.pass"},
	ReadyStartLimit: {flag: "--ready-start-limit %s", key: "labels/satl.ready.start-limit"},
	Requires:        {flag: "--health-requires %s", key: "deploy/labels/satl.health.requires"},
	Policy:          {flag: "--preset %s", key: "deploy/labels/satl.preset"},
	FailOpen:        {flag: "--fail-open", key: "deploy/labels/satl.traffic.fail-open", value: "true"},
	NotReady:        {flag: "--label-add satl.dns.not-ready=true", key: "deploy/labels/satl.dns.not-ready", value: "true"},
	MemoryLimit:     {flag: "--limit-memory %s", key: "deploy/resources/limits/memory", plain: true, rival: "mem_limit"},
	CPULimit:        {flag: "--limit-cpu %s", key: "deploy/resources/limits/cpus", rival: "cpus"},
	ProcessLimit:    {flag: "--limit-pids %s", key: "deploy/resources/limits/pids", plain: true, rival: "pids_limit"},
	ReservedMemory:  {flag: "--reserve-memory %s", key: "deploy/resources/reservations/memory", plain: true, rival: "mem_reservation"},
	ReservedCPU:     {flag: "--reserve-cpu %s", key: "deploy/resources/reservations/cpus"},
	OpenFiles:       {flag: "--ulimit-add nofile=%s", key: "ulimits/nofile", plain: true},
	User:            {flag: "--user %s", key: "user"},
	Ports:           {flag: "--publish-add %s", key: "ports"},
	RoutePort:       {flag: "--route-port %s", key: "labels/satl.route.port"},
	Replicas:        {flag: "--replicas %s", key: "deploy/replicas", plain: true, rival: "scale"},
	ReplicasPerNode: {flag: "--replicas-max-per-node %s", key: "deploy/placement/max_replicas_per_node", plain: true},
	NoRestart:       {flag: "--restart-condition on-failure", key: "restart", value: "no", rival: "deploy.restart_policy"},
	AlwaysRestart:   {flag: "--restart-condition any", key: "restart", value: "always", plain: true, rival: "deploy.restart_policy"},
	RestartWindow:   {flag: "--restart-window %s", key: "deploy/restart_policy/window", plain: true},
	UpdateOrder:     {flag: "--update-order %s", key: "deploy/update_config/order", plain: true},
	RollbackOrder:   {flag: "--rollback-order %s", key: "deploy/rollback_config/order", plain: true},
	UpdateMonitor:   {flag: "--update-monitor %s", key: "deploy/update_config/monitor", plain: true},
	RollbackMonitor: {flag: "--rollback-monitor %s", key: "deploy/rollback_config/monitor", plain: true},
	JobTimeout:      {flag: "--label-add satl.job.timeout=%s", key: "deploy/labels/satl.job.timeout"},
	JobOverdue:      {flag: "--label-add satl.job.overdue-after=%s", key: "deploy/labels/satl.job.overdue-after"},
}

// Flag returns the flag of `satl service update` that changes the setting.
func (s Setting) Flag() string {
	flag, _, _ := strings.Cut(spellings[s].flag, " ")
	return flag
}

// Path returns the keys that lead to the setting in a service of a Compose file.
func (s Setting) Path() []string { return strings.Split(spellings[s].key, "/") }

// String returns the key of the setting in a Compose file, or "label" and the name of its label.
func (s Setting) String() string {
	if _, label, is := strings.Cut(spellings[s].key, "labels/"); is {
		return "label " + label
	}
	return strings.Join(s.Path(), ".")
}

// Change gives a setting a value.
type Change struct {
	Setting Setting
	// Value is ignored by a setting that has only one, such as NoProbe. Otherwise "" removes the setting.
	Value string
	// Replaces names what the file may have that contradicts the change, as Setting.String does. The flags remove that by themselves.
	Replaces []string

	entries []string // of a list, whose flags are in flags
	flags   []string
}

// Retarget returns the change that replaces the published TCP ports that lead to a target by entries such as 8080:8000.
func Retarget(target uint16, entries []string) Change {
	c := Change{
		Setting: Ports, Value: strings.Join(entries, ","), Replaces: []string{fmt.Sprint("port that leads to ", target)},
		entries: entries, flags: []string{"--publish-rm", fmt.Sprint(target)},
	}
	for _, entry := range entries {
		c.flags = append(c.flags, Ports.Flag(), entry)
	}
	return c
}

// To returns the change to a value.
func (s Setting) To(value string) Change { return Change{Setting: s, Value: value} }

// On returns the change for a setting that has only one value.
func (s Setting) On() Change { return Change{Setting: s} }
