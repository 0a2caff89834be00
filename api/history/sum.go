// SPDX-License-Identifier: BSD-2-Clause

package history

import (
	"time"

	"satld/api/satl"
)

// Sum returns the points of the hour that ends with the step of now. It corrects for nodes whose clocks differ.
func Sum(parts []Part, now time.Time) []satl.Point {
	points := make([]satl.Point, Steps)
	for _, part := range parts {
		first := stepOf(now.Add(part.Now.Sub(now).Round(Step))) - (Steps - 1) // by that node's clock
		for _, x := range part.Samples {
			if i := x.Step - first; i >= 0 && i < Steps {
				add(&points[i], x)
			}
		}
	}
	for i := range points {
		p := &points[i]
		p.At = now.Truncate(Step).Add(time.Duration(i-(Steps-1)) * Step)
		if probes := p.Passed + p.Failed; probes > 0 {
			p.Latency = time.Duration(float64(p.Latency) / float64(probes))
		}
	}
	return points
}

// add adds a sample to a point, whose Latency is still a sum.
func add(p *satl.Point, x Sample) {
	p.Passed += uint64(x.Passed)
	p.Failed += uint64(x.Failed)
	p.Latency += x.Took
	p.MaxLatency = max(p.MaxLatency, x.Longest)
	if x.Tasks == 0 {
		return
	}
	if p.Usage == nil {
		p.Usage = new(satl.Usage)
	}
	p.Usage.CPU += float64(x.CPU)
	p.Usage.Memory += x.Memory
}
