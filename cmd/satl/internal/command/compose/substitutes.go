// SPDX-License-Identifier: BSD-2-Clause

package compose

import (
	"fmt"

	"github.com/spf13/cobra"

	"satld/internal/model/dockerlabel"
)

const (
	ofProject  = "--filter label=" + dockerlabel.Stack + "=PROJECT"
	printsFile = "to print the project as a file for 'satl stack deploy', use 'satl compose config'"
)

// substitutes has the commands of Docker Compose that satl lacks, and what to use instead.
var substitutes = map[string]string{
	"alpha":   printsFile,
	"attach":  "to follow the output, use 'satl compose logs --follow SERVICE'; for input too, " + onContainer("attach", ""),
	"bridge":  printsFile,
	"commit":  onContainer("commit", " IMAGE"),
	"convert": printsFile,
	"create":  "to check the file, use 'satl compose up --dry-run'; to get its images, use 'satl compose pull' and 'satl compose build'",
	"events":  "use 'satl events " + ofProject + "' for the containers on this node, or 'satl incidents' for past failures on all nodes",
	"export":  onContainer("export", ""),
	"pause":   "use 'satl compose stop SERVICE', which keeps the containers; to freeze one, " + onContainer("pause", ""),
	"port":    "'satl service ls' shows the published ports of each service",
	"publish": printsFile + "; to push an image, use 'satl push IMAGE'",
	"push":    "use 'satl push IMAGE' for each image that 'satl compose config --images' lists",
	"scale":   "use 'satl service scale PROJECT_SERVICE=N', or 'satl compose up --scale SERVICE=N', which also applies the file",
	"stats":   "use 'satl stats' for the containers on this node",
	"unpause": "after a stop, use 'satl compose start SERVICE'; for a frozen container, " + onContainer("unpause", ""),
	"volumes": "use 'satl volume ls " + ofProject + "'",
	"wait":    "'satl compose up' waits for one-time commands, and 'satl compose run' returns the exit code of one; for a server, " + onContainer("wait", ""),
	"watch":   "run 'satl compose up --build' after each change, or bind-mount the code",
}

func onContainer(command, rest string) string {
	return fmt.Sprintf("use 'satl %s PROJECT_SERVICE.1%s' on the node of that task", command, rest)
}

// addSubstitutes adds hidden commands that only name their substitutes, whatever their flags are.
func addSubstitutes(group *cobra.Command) {
	for name, instead := range substitutes {
		group.AddCommand(&cobra.Command{
			Use: name, Hidden: true, DisableFlagParsing: true,
			RunE: func(*cobra.Command, []string) error { return fmt.Errorf("satl has no 'compose %s': %s", name, instead) },
		})
	}
}
