// SPDX-License-Identifier: BSD-2-Clause

package ocijail

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"

	specs "github.com/opencontainers/runtime-spec/specs-go"

	"satld/internal/host/bsdsys"
	"satld/jail/internal/oci"
)

// ruleset is the number of a ruleset of devfs(8).
type ruleset int

const (
	standardRuleset ruleset = 4 // devfsrules_jail of /etc/defaults/devfs.rules

	// Administrators and other jail managers count from the low end.
	firstRuleset ruleset = 61000
	lastRuleset  ruleset = 64999
)

func (r ruleset) mountOption() string { return fmt.Sprintf("ruleset=%d", r) }

// ownerRule returns the rule that marks a ruleset as a jail's. It matches no device. Its high
// number makes delset delete it last.
func ownerRule(jail string) string { return fmt.Sprintf("65000 path satld/%.190s hide", jail) }

// jailRulesets gives a jail its own ruleset if it has devices, or if the standard one was changed. It
// recognizes them by their ownerRule and stores no numbers, because a number may be the administrator's
// after a reboot.
type jailRulesets struct {
	dir    string // has an empty file for each jail that may have a ruleset
	tool   tool
	log    *slog.Logger
	jailed bool // satld runs in a jail, where it can neither read nor change rules

	claiming sync.Mutex
}

// grant creates a jail's own ruleset, if it needs one, and names it in the bundle.
func (j *jailRulesets) grant(ctx context.Context, spec oci.Spec, config *specs.Spec) error {
	if j.jailed && len(spec.Devices) == 0 {
		return nil // checkHidden looks at the result
	}
	standard, err := j.readStandard(ctx)
	if err != nil {
		return err
	}
	if len(spec.Devices) == 0 && !standard.changed() {
		return nil
	}
	if standard.defect != "" {
		j.log.Warn("standard devfs ruleset is unusable; using built-in rules", "task_id", spec.TaskID, "jail", spec.ID,
			"ruleset", int(standardRuleset), "reason", standard.defect)
	}
	devices, err := deviceRules(os.DirFS("/dev"), spec)
	if err != nil {
		return err
	}
	set, err := j.create(ctx, spec.ID, append(standard.forJail(), devices...))
	if err != nil {
		return fmt.Errorf("create the devfs ruleset of container %s: %w", spec.ID, err)
	}
	for _, m := range config.Mounts {
		if i := slices.Index(m.Options, standardRuleset.mountOption()); i >= 0 {
			m.Options[i] = set.mountOption()
		}
	}
	return nil
}

// create makes a jail's ruleset. After an error, remove deletes what it has made.
func (j *jailRulesets) create(ctx context.Context, jail string, rules []string) (ruleset, error) {
	if err := os.MkdirAll(j.dir, 0o700); err != nil {
		return 0, err
	}
	if err := os.WriteFile(filepath.Join(j.dir, jail), nil, 0o600); err != nil {
		return 0, err
	}
	set, err := j.claim(ctx, jail)
	if err != nil {
		return 0, err
	}
	for i, rule := range rules {
		if _, err := j.rule(ctx, set, fmt.Sprintf("add %d %s", i+1, rule)); err != nil {
			return 0, err
		}
	}
	return set, nil
}

// claim adds a jail's ownerRule to an unused ruleset. Two daemons cannot both get it, because the
// kernel refuses a second rule with the same number.
func (j *jailRulesets) claim(ctx context.Context, jail string) (ruleset, error) {
	j.claiming.Lock()
	defer j.claiming.Unlock()
	used, err := j.used(ctx)
	if err != nil {
		return 0, err
	}
	for set := firstRuleset; set <= lastRuleset; set++ {
		if slices.Contains(used, set) {
			continue
		}
		_, refusal := j.rule(ctx, set, "add "+ownerRule(jail))
		if refusal == nil {
			return set, nil
		}
		// Go on only if another daemon was faster.
		if used, err = j.used(ctx); err != nil || !slices.Contains(used, set) {
			return 0, errors.Join(refusal, err)
		}
	}
	return 0, fmt.Errorf("all rulesets from %d to %d are in use", firstRuleset, lastRuleset)
}

// remove deletes the ruleset of a removed jail. It is idempotent.
func (j *jailRulesets) remove(ctx context.Context, jail string) error {
	file := filepath.Join(j.dir, jail)
	if !oci.MayExist(file) {
		return nil
	}
	used, err := j.used(ctx)
	if err != nil {
		return err
	}
	for _, set := range used {
		rules, err := j.rule(ctx, set, "show")
		if err != nil {
			return err
		}
		if !slices.Contains(strings.Split(rules, "\n"), ownerRule(jail)) {
			continue
		}
		if _, err := j.rule(ctx, set, "delset"); err != nil {
			return err
		}
	}
	return os.Remove(file)
}

// reconcile removes the rulesets of jails without a record, which the sweeper does not know.
func (j *jailRulesets) reconcile(ctx context.Context, records map[string]jailRecord) error {
	entries, err := os.ReadDir(j.dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	errs := []error{err}
	for _, e := range entries {
		if _, known := records[e.Name()]; known {
			continue
		}
		// Without rules, a live jail would see each device that is attached later.
		jail, found, err := bsdsys.FindJail(ctx, bsdsys.Host, e.Name())
		if alive := found && !jail.Dying; err == nil && !alive {
			err = j.remove(ctx, e.Name())
		}
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

// used returns the rulesets in satld's range that have rules or mounts.
func (j *jailRulesets) used(ctx context.Context) ([]ruleset, error) {
	out, err := j.tool(ctx, "devfs", "rule", "showsets")
	if err != nil {
		return nil, err
	}
	var sets []ruleset
	for field := range strings.FieldsSeq(string(out)) {
		n, err := strconv.Atoi(field)
		if err != nil {
			return nil, fmt.Errorf("read the output of devfs rule showsets: %w", err)
		}
		if set := ruleset(n); set >= firstRuleset && set <= lastRuleset {
			sets = append(sets, set)
		}
	}
	return sets, nil
}

// rule runs a subcommand of `devfs rule` on a ruleset.
func (j *jailRulesets) rule(ctx context.Context, set ruleset, words string) (string, error) {
	out, err := j.tool(ctx, append([]string{"devfs", "rule", "-s", strconv.Itoa(int(set))}, strings.Fields(words)...)...)
	return string(out), err
}
