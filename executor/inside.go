// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"context"
	"fmt"
	"strings"

	"satld/jail"
)

// runInside runs a command in a container, like a probe, until ctx ends. If the command fails, the
// error has the end of its output. code is -1 if it could not run or was cut short.
func runInside(ctx context.Context, runtime jail.Runtime, id string, argv []string) (code int, err error) {
	var out tail
	code, err = runtime.RunProbe(ctx, id, argv, &out, func() {})
	switch {
	case ctx.Err() != nil:
		code, err = -1, context.Cause(ctx)
	case err != nil:
		code = -1
	case code != 0:
		err = fmt.Errorf("exit code %d", code)
	default:
		return 0, nil
	}
	if printed := strings.TrimSpace(strings.ToValidUTF8(string(out), "")); printed != "" {
		err = fmt.Errorf("%w: %s", err, printed)
	}
	return code, err
}

// tail keeps the end of what is written to it.
type tail []byte

// maxTail is how many bytes of a command's output an error contains.
const maxTail = 1000

func (t *tail) Write(p []byte) (int, error) {
	*t = append(*t, p...)
	*t = (*t)[max(0, len(*t)-maxTail):]
	return len(p), nil
}
