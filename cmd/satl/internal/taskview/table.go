// SPDX-License-Identifier: BSD-2-Clause

package taskview

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/charmbracelet/x/ansi"
	"github.com/distribution/reference"
	"github.com/docker/cli/cli/command"
	"github.com/docker/cli/cli/streams"
	"github.com/docker/docker/api/types/swarm"

	"satld/cmd/satl/internal/lifecycle"
	"satld/cmd/satl/internal/output"
	"satld/cmd/satl/internal/statuspage"
	"satld/internal/host/display"
	"satld/internal/model/portaddr"
	"satld/internal/model/reason"
)

const (
	shownPast  = 5  // more would push the present off the screen
	leastImage = 16 // the width to which an image is cut at most
	noteLines  = 2
)

// ShowsTable reports whether a list of tasks is for a person who has not configured a format.
func ShowsTable(docker command.Cli) bool {
	return docker.Out().IsTerminal() && docker.ConfigFile().TasksFormat == ""
}

// PrintTable prints the present tasks, and below them the last few that have ended.
func (v View) PrintTable(out *streams.Out) error {
	p := v.page(statuspage.ScreenOf(out))
	if end := slices.Index(p.Lines, ""); end >= 0 {
		for i := end; i < len(p.Lines); i++ {
			p.Lines[i] = display.Of(out).Paint(display.Faint, p.Lines[i])
		}
	}
	_, err := fmt.Fprint(out, p)
	return err
}

func (v View) page(screen statuspage.Screen) statuspage.Page {
	p := statuspage.Page{Screen: screen}
	v.addTasks(&p, v.Present)
	if len(v.Past) == 0 {
		return p
	}
	past := slices.Clone(v.Past)
	isFailure := map[bool]int{true: -1}
	slices.SortStableFunc(past, func(a, b lifecycle.Task) int { return isFailure[hasFailed(a)] - isFailure[hasFailed(b)] })
	past = past[:min(len(past), shownPast)]
	p.Lines = append(p.Lines, "")
	p.Add("", "Earlier tasks ('satl status' has causes, 'satl service logs ID' has output):")
	v.addEnded(&p, past)
	if more := len(v.Past) - len(past); more > 0 {
		p.Add("", fmt.Sprintf("... and %d more, which --no-trunc lists", more))
	}
	return p
}

func newColumn(heading string, tasks []lifecycle.Task, cell func(lifecycle.Task) string) output.Column {
	c := output.Column{heading}
	for _, t := range tasks {
		c = append(c, output.Printable(cell(t)))
	}
	return c
}

func (v View) nodeColumn(tasks []lifecycle.Task) output.Column {
	if len(v.nodes) <= 1 {
		return nil
	}
	return newColumn("NODE", tasks, v.node)
}

func shortID(t lifecycle.Task) string { return output.ShortID(t.ID) }

// addTasks adds the table of present tasks. On a narrow screen it first shortens the images, and then leaves out the IDs.
func (v View) addTasks(p *statuspage.Page, tasks []lifecycle.Task) {
	ids, images := newColumn("ID", tasks, shortID), newColumn("IMAGE", tasks, image)
	names, nodes, states := newColumn("NAME", tasks, v.slot), v.nodeColumn(tasks), newColumn("STATE", tasks, v.stateAndAge)
	widestPort := output.Column{"PORTS"}
	for _, t := range tasks {
		for _, port := range portsOf(t) {
			widestPort = append(widestPort, port+",")
		}
	}
	roomForImage := func() int {
		return p.Width - ansi.StringWidth(output.Cells([]output.Column{ids, names, nodes, states}, 0)+output.Gap) - widestPort.Width()
	}
	if p.Width > 0 {
		if roomForImage() < min(images.Width(), leastImage) {
			ids = nil
		}
		for i, name := range images {
			images[i] = output.ShortenImage(name, max(roomForImage(), leastImage))
		}
	}
	columns := []output.Column{ids, names, images, nodes, states}
	p.Lines = append(p.Lines, output.Cells(columns, 0)+widestPort[0])
	for i, t := range tasks {
		line, ports := output.Cells(columns, i+1), strings.Join(portsOf(t), ", ")
		switch fits := p.Width == 0 || ansi.StringWidth(line)+widestPort.Width() <= p.Width; {
		case ports == "":
			p.Lines = append(p.Lines, strings.TrimRight(line, " "))
		case fits:
			p.Add(line, ports)
		default:
			p.Lines = append(p.Lines, strings.TrimRight(line, " "))
			p.Add(output.Gap+"ports: ", ports)
		}
		addNote(p, t)
	}
}

// addEnded adds the table of past tasks.
func (v View) addEnded(p *statuspage.Page, tasks []lifecycle.Task) {
	columns := []output.Column{newColumn("ID", tasks, shortID), newColumn("NAME", tasks, v.slot), v.nodeColumn(tasks), newColumn("STATE", tasks, v.stateAndAge)}
	for i, t := range tasks {
		line := output.Cells(columns, i+1)
		if why := note(t); p.Width == 0 || ansi.StringWidth(line+why) <= p.Width {
			p.Lines = append(p.Lines, strings.TrimRight(line+why, " "))
			continue
		}
		p.Lines = append(p.Lines, strings.TrimRight(line, " "))
		addNote(p, t)
	}
}

func addNote(p *statuspage.Page, t lifecycle.Task) {
	if why := note(t); why != "" {
		p.AddAtMost(noteLines, output.Gap, why)
	}
}

// note returns why a task is in its state, or "".
func note(t lifecycle.Task) string {
	why := strings.TrimPrefix(t.Status.Err, reason.Withdrawn.String())
	if t.DesiredState == swarm.TaskStateReady && !hasEnded(t) {
		why = cmp.Or(why, t.Status.Message)
	}
	return output.Printable(why)
}

func (v View) stateAndAge(t lifecycle.Task) string {
	if t.ID == "" {
		return state(t)
	}
	text := state(t) + " " + statuspage.Age(v.now.Sub(t.Status.Timestamp))
	if hasEnded(t) {
		return text + " ago"
	}
	return text
}

// image returns the name of a task's image, without its digest.
func image(t lifecycle.Task) string {
	if t.Spec.ContainerSpec == nil {
		return ""
	}
	name, _, _ := strings.Cut(t.Spec.ContainerSpec.Image, "@")
	if named, err := reference.ParseNormalizedNamed(name); err == nil {
		return reference.FamiliarString(named)
	}
	return name
}

// portsOf returns the published ports of a task that may get traffic, such as 8080->80.
func portsOf(t lifecycle.Task) []string {
	if lifecycle.StateOf(t.Task) != lifecycle.Running {
		return nil
	}
	// Only the task knows the port that its node has picked in host mode.
	ports := slices.DeleteFunc(slices.Clone(t.Service.Endpoint.Ports), func(p swarm.PortConfig) bool { return p.PublishedPort == 0 })
	for _, own := range t.Status.PortStatus.Ports {
		if !slices.ContainsFunc(ports, func(p swarm.PortConfig) bool {
			return p.PublishedPort == own.PublishedPort && p.Protocol == own.Protocol
		}) {
			ports = append(ports, own)
		}
	}
	texts := portaddr.Ranges(ports)
	for i, text := range texts {
		texts[i] = strings.TrimSuffix(strings.TrimPrefix(text, "*:"), "/tcp")
	}
	return texts
}
