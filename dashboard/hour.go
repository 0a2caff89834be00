// SPDX-License-Identifier: BSD-2-Clause

package dashboard

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/docker/go-units"

	"satld/api/satl"
)

// hour has the drawings of a service's history. In all of them a step is 1 wide, and the height is 100.
type hour struct {
	Steps          int
	Passed, Failed uint64
	Bars           []bar
	Failures       []string // the titles of the bars with some, newest first
	Charts         []chart
	Missing        []string
}

// bar is a step of the strip. Passes rise from its middle and failures hang from it, so that colour is not needed.
type bar struct {
	X        int
	Up, Down int
	Title    string
}

// Top returns where the part for passes begins.
func (b bar) Top() int { return 48 - b.Up }

type chart struct {
	Name, Last, Peak string // Last is empty without any value
	PeakAt           moment
	Line, Area       string // SVG paths
}

func hourOf(h satl.History, now time.Time) hour {
	out := hour{Steps: len(h.Points), Missing: h.Missing}
	if out.Steps == 0 {
		return out
	}
	latency, cpu, memory := make(series), make(series), make(series)
	for x, p := range h.Points {
		if all := p.Passed + p.Failed; all > 0 {
			out.Passed, out.Failed = out.Passed+p.Passed, out.Failed+p.Failed
			title := fmt.Sprintf("%s: %d passed, %d failed", moment{p.At, now}.Minute(), p.Passed, p.Failed)
			out.Bars = append(out.Bars, bar{x, barHeight(p.Passed, all), barHeight(p.Failed, all), title})
			if p.Failed > 0 {
				out.Failures = slices.Insert(out.Failures, 0, title)
			}
			latency[x] = float64(p.Latency)
		}
		if p.Usage != nil {
			cpu[x], memory[x] = p.Usage.CPU, float64(p.Usage.Memory)
		}
	}
	out.Charts = []chart{
		latency.chart("Probe latency", h.Points, now, func(v float64) string { return took(time.Duration(v)) }),
		cpu.chart("CPU", h.Points, now, func(v float64) string { return fmt.Sprintf("%.1f %% of a core", 100*v) }),
		memory.chart("Memory", h.Points, now, func(v float64) string {
			return units.CustomSize("%.4g %s", v, 1024, []string{"B", "KiB", "MiB", "GiB", "TiB"})
		}),
	}
	return out
}

// barHeight keeps one failure among many passes visible.
func barHeight(n, all uint64) int {
	if n == 0 {
		return 0
	}
	return max(12, int(48*n/all))
}

// series has the values of the steps that have one.
type series map[int]float64

// chart draws a series from zero to its peak. A step without a value is a gap.
func (s series) chart(name string, points []satl.Point, now time.Time, format func(float64) string) chart {
	var peak float64
	for _, v := range s {
		peak = max(peak, v)
	}
	c := chart{Name: name, Peak: format(peak)}
	var line, area strings.Builder
	for x, p := range points {
		v, ok := s[x]
		if !ok {
			continue
		}
		c.Last = format(v)
		if v == peak {
			c.PeakAt = moment{p.At, now}
		}
		y := 99.0
		if peak > 0 {
			y -= 90 * v / peak
		}
		if _, joined := s[x-1]; !joined {
			fmt.Fprintf(&line, "M%d %.0f", x, y)
			fmt.Fprintf(&area, "M%d 100V%.0f", x, y)
		}
		fmt.Fprintf(&line, "L%d %.0f", x+1, y)
		fmt.Fprintf(&area, "L%d %.0f", x+1, y)
		if _, continues := s[x+1]; !continues {
			area.WriteString("V100Z")
		}
	}
	c.Line, c.Area = line.String(), area.String()
	return c
}
