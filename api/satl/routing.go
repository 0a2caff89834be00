// SPDX-License-Identifier: BSD-2-Clause

package satl

// Routing is the response of GET /satl/v1/routing. It says whether the packet filters of the nodes hold the present
// rules of some services.
type Routing struct {
	Obstacles []Obstacle // empty if they do
}

// Obstacle is why a node does not route the traffic of some services as it should.
type Obstacle struct {
	Kind     ObstacleKind
	Node     string   // hostname
	Services []string // the names of those that it concerns
	Cause    string   // one line, which names the node and any remedy
}

// ObstacleKind classifies an Obstacle.
type ObstacleKind string

// The kinds of obstacles.
const (
	OldTaskServes ObstacleKind = "old-task" // a task that was told to stop still gets new connections
	FilterBehind  ObstacleKind = "behind"   // the node is writing its packet filter or updating its gateway, or retries
	FilterFails   ObstacleKind = "fails"    // its packet filter cannot be written, ignores the rules, or blocks a published port; or its gateway cannot listen
	FilterUnknown ObstacleKind = "unknown"  // the node has not answered
)

// Passes reports whether the obstacle is expected to end by itself.
func (o Obstacle) Passes() bool { return o.Kind == OldTaskServes || o.Kind == FilterBehind }

// RouteCA is the response of GET /satl/v1/routing/ca. It is the CA that signs those host names of routes that no public one does.
type RouteCA struct {
	Certificate string // in PEM
}
