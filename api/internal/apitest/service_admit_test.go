// SPDX-License-Identifier: BSD-2-Clause

package apitest

// minimal is a valid spec with %s for more fields of ContainerSpec.
const minimal = `{"Name":"web","TaskTemplate":{"ContainerSpec":{"Image":"bb:1"}}}`

// inContainer returns the minimal spec with more fields in ContainerSpec.
func inContainer(more string) string {
	return `{"Name":"web","TaskTemplate":{"ContainerSpec":{"Image":"bb:1",` + more + `}}}`
}

func inTask(more string) string {
	return `{"Name":"web","TaskTemplate":{"ContainerSpec":{"Image":"bb:1"},` + more + `}}`
}

func inService(more string) string {
	return `{"Name":"web",` + more + `,"TaskTemplate":{"ContainerSpec":{"Image":"bb:1"}}}`
}
