// SPDX-License-Identifier: BSD-2-Clause

package problem

import (
	"fmt"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/docker/go-units"

	"satld/api/satl"
	"satld/healthcheck"
	"satld/internal/host/program"
	"satld/internal/model/condition"
	"satld/internal/model/diskspace"
	"satld/internal/model/hostdrops"
	"satld/internal/model/mountowner"
	"satld/internal/model/remedy"
)

// Facts is what a rule has found out. Each row needs only a few of them.
type Facts struct {
	satl.Facts // clients get these too

	Text         string   // the words of a user, of a node or of another program
	Names        []string // of services, nodes, variables and the like
	NodeArg      string   // what names Node in a command
	TaskID       string
	Source       string // of the mount at Path
	Protocol     string // of Port
	Target       uint16 // another port
	Ports        []uint16
	Count, Total int
	Bytes, Most  int64 // of memory, or of billionths of a CPU
	Time, Limit  time.Duration
	Until        time.Time
	Revision     uint64

	Variables []string
	Holder    remedy.Service // the job that holds the service back
	Deploy    Deploy
	Closed    condition.ClosedPort
	Server    condition.Server
	Defect    program.Defect
	Disk      diskspace.Disk
	Drop      hostdrops.Drop
	Mount     mountowner.UnwritableMount
	Inner     *Problem // one that this problem quotes, with its evidence

	Changes  []remedy.Change // in place of the row's edit
	Replaces []string        // see remedy.Change
}

// Deploy is a revision of the service, or a release of its stack.
type Deploy struct {
	Stack          string // "" for a revision
	Number, Before uint64 // Before is the one that undoes it
}

// value returns what a placeholder stands for. TestPlaceholders checks that the table has no other.
func (x *speaker) value(name string) string {
	for _, values := range []func(string) (string, bool){x.fact, x.amount, x.phrase, x.step} {
		if value, known := values(name); known {
			return value
		}
	}
	return "{" + name + "}"
}

// fact has the names and numbers.
func (x *speaker) fact(name string) (string, bool) {
	switch name {
	case "service":
		return x.problem.Service.String(), true
	case "other":
		return x.Service, true
	case "node":
		return x.Node, true
	case "node arg":
		return x.NodeArg, true
	case "task":
		return x.TaskID, true
	case "image":
		return x.Image, true
	case "path":
		return x.Path, true
	case "source":
		return x.Source, true
	case "text":
		return x.Text, true
	case "names":
		return strings.Join(x.Names, ", "), true
	case "all names":
		return strings.Join(x.Names, " and "), true
	case "any name":
		return strings.Join(x.Names, " or "), true
	case "port":
		return fmt.Sprint(x.Port), true
	case "protocol":
		return x.Protocol, true
	case "target":
		return fmt.Sprint(x.Target), true
	case "ports":
		return portList(x.Ports), true
	case "exit code":
		return fmt.Sprint(x.ExitCode), true
	case "signal":
		return syscall.Signal(x.ExitCode - 128).String(), true
	case "status":
		return fmt.Sprint(x.Status), true
	case "revision":
		return fmt.Sprint(x.Revision), true
	case "user":
		return x.Mount.User.String(), true
	case "owner":
		return x.Mount.Owner.String(), true
	case "firewall":
		return x.Drop.Firewall, true
	}
	return "", false
}

// amount has the measurements, and the values that advice derives from them.
func (x *speaker) amount(name string) (string, bool) {
	switch name {
	case "count":
		return fmt.Sprint(x.Count), true
	case "total":
		return fmt.Sprint(x.Total), true
	case "bytes":
		return units.BytesSize(float64(x.Bytes)), true
	case "most bytes":
		return units.BytesSize(float64(x.Most)), true
	case "more memory": // few runtimes start with much less than 128M
		return fmt.Sprintf("%dM", (max(2*x.Bytes, 2*x.Most, 128*units.MiB)+units.MiB-1)/units.MiB), true
	case "cpus":
		return fmt.Sprint(float64(x.Bytes) / 1e9), true
	case "most cpus":
		return fmt.Sprint(float64(x.Most) / 1e9), true
	case "more cpus":
		return fmt.Sprint(2 * float64(x.Bytes) / 1e9), true
	case "more files":
		return fmt.Sprint(4 * x.Count), true
	case "time":
		return x.Time.String(), true
	case "until":
		return x.Until.UTC().Format("2006-01-02 15:04 MST"), true
	case "limit":
		return x.Limit.String(), true
	case "minutes":
		return fmt.Sprintf("%dm", x.Limit/time.Minute), true
	case "longer":
		return fmt.Sprintf("%dm", max(2*x.Limit, 2*time.Minute).Round(time.Minute)/time.Minute), true
	}
	return "", false
}

// phrase has the parts of causes.
func (x *speaker) phrase(name string) (string, bool) {
	switch name {
	case "cause":
		return x.before, true
	case "its cause":
		return x.Inner.words().cause, true
	case "probe":
		if x.problem.Readiness {
			return "readiness probe", true
		}
		return "probe", true
	case "closed port":
		return leadsTo(x.Closed), true
	case "defect":
		cause, _ := x.Defect.Explain()
		return cause, true
	case "disk":
		return x.Disk.Name() + " " + x.Disk.State(), true
	case "server":
		return waitFor(x.Server), true
	case "deploy":
		if x.Deploy.Stack != "" {
			return fmt.Sprintf("release %d of %s", x.Deploy.Number, x.Deploy.Stack), true
		}
		return fmt.Sprintf("revision %d of %s", x.Deploy.Number, x.problem.Service), true
	}
	return "", false
}

// step has the parts of advice.
func (x *speaker) step(name string) (string, bool) {
	service := x.problem.Service
	switch name {
	case "setting":
		setting := x.ofProbe(x.settings[0])
		x.settings = x.settings[1:]
		return service.Name(setting), true
	case "probe flag":
		if x.problem.Readiness {
			return "--ready-", true
		}
		return "--health-", true
	case "restart":
		return service.Restart(), true
	case "its restart":
		return x.Holder.Restart(), true
	case "variables": // their values may hold a password
		if len(x.Variables) == 0 {
			return "", true
		}
		return ", probably in " + strings.Join(x.Variables, " or "), true
	case "rebuild":
		return service.Rebuild(), true
	case "redeploy":
		return service.Redeploy(), true
	case "where variables":
		return service.WhereVariables(), true
	case "resume":
		return remedy.Command("service", "update", service.String()), true
	case "undo":
		if x.Deploy.Stack != "" {
			return remedy.Command("stack", "rollback", "--to", fmt.Sprint(x.Deploy.Before), x.Deploy.Stack), true
		}
		return rollBack(service, x.Deploy.Before), true
	case "roll back":
		return rollBack(service, x.Revision), true
	case "restore":
		return strings.Join(x.restoreCommands(), ", "), true
	case "defect remedy":
		_, advice := x.Defect.Explain()
		return advice, true
	case "status remedy":
		return healthcheck.StatusCause(x.Status), true
	case "firewall remedy":
		return x.Drop.Advice(x.Node), true
	case "disk remedy":
		return SpaceAdvice(x.Disk), true
	}
	return "", false
}

// rollBack returns the command that returns a service to a revision, or for 0 to the one before.
func rollBack(service remedy.Service, revision uint64) string {
	if revision == 0 {
		return remedy.Command("service", "rollback", service.String())
	}
	return remedy.Command("service", "rollback", "--to", fmt.Sprint(revision), service.String())
}

// restoreCommands restore the snapshots in Names and then Revision, while none of Count replicas runs.
func (x *speaker) restoreCommands() []string {
	service := x.problem.Service
	// A command that waited would fail, because the update stays paused.
	commands := []string{remedy.Command("service", "scale", "--detach", service.String()+"=0")}
	for _, snapshot := range x.Names {
		volume, name, _ := strings.Cut(snapshot, "@")
		commands = append(commands, remedy.Command("volume", "rollback", volume, name))
	}
	return append(commands, rollBack(service, x.Revision), remedy.Command("service", "scale", service.String()+"="+strconv.Itoa(x.Count)))
}

// SpaceAdvice returns what to do about a disk that is short of space.
func SpaceAdvice(d diskspace.Disk) string {
	switch {
	case d.Pool.Name != "":
		return "Volumes and containers share that space: see what takes it with `" + d.Pool.Command() + "` on that node."
	case d.Volume == "":
		return "See what takes the space with `satl system df` on that node."
	}
	return "Free space in the volume, or enlarge it: see `satl volume ls`."
}

// portList returns the first few of some sorted ports.
func portList(ports []uint16) string {
	const most = 5
	var texts []string
	for i, port := range ports {
		if i == 0 || port != ports[i-1] {
			texts = append(texts, strconv.Itoa(int(port)))
		}
	}
	if len(texts) > most {
		texts = append(texts[:most], "...")
	}
	return strings.Join(texts, ", ")
}

func leadsTo(c condition.ClosedPort) string {
	var suffix string
	if c.Proto != "tcp" {
		suffix = "/" + c.Proto
	}
	text := fmt.Sprintf("published port %d%s leads to %d%[2]s, where ", c.Published, suffix, c.Target)
	if c.OfRoute() {
		text = fmt.Sprintf("its route leads to port %d, where ", c.Target)
	}
	switch c.Bound {
	case condition.Loopback:
		return text + "the task listens only on its loopback"
	case condition.IPv6Only:
		return text + "the task listens only over IPv6"
	}
	return text + "nothing listens"
}

func waitFor(s condition.Server) string {
	name := s.Addr.String()
	if s.Service != "" {
		name = fmt.Sprintf("%s, port %d", s.Service, s.Addr.Port())
	}
	if s.Connecting {
		return "to connect to " + name
	}
	return "for an answer from " + name
}
