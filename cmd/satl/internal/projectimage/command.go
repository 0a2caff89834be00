// SPDX-License-Identifier: BSD-2-Clause

package projectimage

import (
	"fmt"
	"path"
	"regexp"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"
)

var (
	// prompt matches the commands of base images, which read standard input and end with it.
	prompt = regexp.MustCompile(`^(?:(?:ba|da|a|c|z)?sh|python[\d.]*|node|irb|jshell)$`)
	// brokenList matches what was meant as a JSON list, and not the shell's [ -f file ].
	brokenList = regexp.MustCompile(`^\[(?:[^\s[]|\s*['"].*['"]\s*,).*\]$`)
)

// CommandWarning returns why the service cannot run with argv, the entrypoint and command of its build, or "".
func (i Image) CommandWarning(argv []string) string {
	s := i.config
	if s.Command != nil || s.Entrypoint != nil || len(argv) == 0 { // the status of the service names an empty one
		return ""
	}
	last, wrapped := argv[len(argv)-1], len(argv) == 2 && strings.HasSuffix(argv[0], "-entrypoint.sh")
	switch {
	case len(argv) >= 3 && argv[len(argv)-2] == "-c" && brokenList.MatchString(last):
		return fmt.Sprintf(`service %s: its command %s is not valid JSON, so a shell gets it as text. In the Dockerfile, write it with double quotes and commas, as in ["program", "argument"], and add --build.`, i.Service, last)
	case (len(argv) == 1 || wrapped) && prompt.MatchString(path.Base(last)) && !s.Tty && !s.StdinOpen:
		return fmt.Sprintf("service %s: the command of its image is only %s, which ends at once. To start your application, end the Dockerfile with a line CMD and add --build, or set the key command.", i.Service, last)
	}
	return ""
}

// VolumeWarning says that a named volume hides the code of later builds, or returns "". workDir and volumes are those of the build.
func (i Image) VolumeWarning(workDir string, volumes map[string]struct{}) string {
	if _, forData := volumes[workDir]; forData {
		return ""
	}
	for _, v := range i.config.Volumes {
		if v.Type == types.VolumeTypeVolume && v.Source != "" && path.Clean(v.Target) == workDir {
			return fmt.Sprintf("service %s: volume %s hides %s, the working directory of its image, so its files stay those of the first build. "+
				"If your code is there, mount the volume on a directory that has only data.", i.Service, v.Source, workDir)
		}
	}
	return ""
}
