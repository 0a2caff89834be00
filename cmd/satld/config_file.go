// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"math"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/pelletier/go-toml/v2"

	"satld/internal/util/textfile"
)

// readFile sets the fields of c that the file has keys for, and returns the keys. An unknown key is an error.
func (c *Config) readFile(path string) (keys []string, err error) {
	data, err := os.ReadFile(path)
	if err != nil {
		return nil, fmt.Errorf("read configuration: %w", err)
	}
	keys, err = c.decode(data)
	if syntax := new(toml.DecodeError); errors.As(err, &syntax) {
		row, col := syntax.Position()
		err = fmt.Errorf("line %d, column %d: %w", row, col, err)
	}
	if err != nil {
		return nil, fmt.Errorf("configuration %s: %w", path, err)
	}
	return keys, nil
}

func (c *Config) decode(data []byte) (keys []string, err error) {
	if data, err = textfile.Decode(data); err != nil {
		return nil, err
	}
	var table map[string]any
	if err := toml.Unmarshal(data, &table); err != nil {
		return nil, err
	}
	file := struct {
		*Config
		satlKeys
	}{Config: c}
	if keys, err = checkTable(table, reflect.TypeOf(file), ""); err != nil {
		return nil, err
	}
	if err := toml.Unmarshal(data, &file); err != nil {
		return nil, err
	}
	notes, err := file.apply(c)
	if err := cmp.Or(err, checkKeys(keys)); err != nil {
		return nil, err
	}
	c.notes = notes
	return keys, nil
}

var bareKey = regexp.MustCompile(`^[\w-]+$`)

// checkTable returns the dotted keys of a table, or an error if one does not fit a field of the struct. The decoder
// would name Go's types instead of the key, and take a bare number for nanoseconds.
func checkTable(table map[string]any, of reflect.Type, prefix string) (keys []string, err error) {
	fields := reflect.VisibleFields(of)
	for _, name := range slices.Sorted(maps.Keys(table)) {
		tag := strings.ToLower(name) // as the decoder does
		i := slices.IndexFunc(fields, func(f reflect.StructField) bool { return f.Tag.Get("toml") == tag })
		if i < 0 || tag == "" || tag == "-" {
			if !bareKey.MatchString(name) {
				name = strconv.Quote(name)
			}
			return nil, fmt.Errorf("unknown key %s%s", prefix, name)
		}
		key := prefix + tag
		if inner, ok := table[name].(map[string]any); ok && fields[i].Type.Kind() == reflect.Struct {
			more, err := checkTable(inner, fields[i].Type, key+".")
			if err != nil {
				return nil, err
			}
			keys = append(keys, more...)
		} else if ok, want := fits(table[name], fields[i].Type); !ok {
			return nil, fmt.Errorf("%s must be %s", key, want)
		}
		keys = append(keys, key)
	}
	return keys, nil
}

// fits reports whether a value that is not a table suits a field, and describes the values that do.
func fits(value any, field reflect.Type) (ok bool, want string) {
	number, isNumber := value.(int64)
	switch field {
	case reflect.TypeFor[string]():
		return reflect.TypeOf(value) == field, "a string in quotes"
	case reflect.TypeFor[[]string]():
		list, isList := value.([]any)
		return isList && !slices.ContainsFunc(list, func(v any) bool { return reflect.TypeOf(v) != field.Elem() }), `a list of strings, such as ["a", "b"]`
	case reflect.TypeFor[bool]():
		return reflect.TypeOf(value) == field, "true or false, without quotes"
	case reflect.TypeFor[int]():
		return isNumber, "an integer, without quotes"
	case reflect.TypeFor[*uint32]():
		return isNumber && number >= 0 && number <= math.MaxUint32, "a number of seconds, without quotes"
	case reflect.TypeFor[byteSize]():
		text, _ := value.(string)
		return new(byteSize).Set(text) == nil, `a size in quotes, such as "512MiB"`
	case reflect.TypeFor[duration]():
		return new(duration).Set(fmt.Sprint(value)) == nil, `a duration in quotes, such as "30s" or "90d"`
	}
	return field.Kind() == reflect.Interface, "a table"
}

// configFile records which settings come from the configuration file.
type configFile struct {
	path string
	keys map[string]string // by flag, unless the command line overrides it

	overridden func(flag string) bool // reports whether the command line has a flag
}

var flagOfKey = strings.NewReplacer("_", "-", ".", "-")

func newConfigFile(path string, keys []string, overridden func(flag string) bool) *configFile {
	f := &configFile{path, make(map[string]string), overridden}
	for _, key := range keys {
		if flag := flagOfKey.Replace(cmp.Or(satlNames[key], key)); !overridden(flag) {
			f.keys[flag] = key
		}
	}
	return f
}

// attribute makes an error about a value from the file name the file and the key instead of the flag.
func (f *configFile) attribute(err error) error {
	var bad invalidValue
	if !errors.As(err, &bad) || f.keys[bad.flag] == "" {
		return err
	}
	return usageError{fmt.Errorf("configuration %s: %s %s: %s", f.path, f.keys[bad.flag], bad.value, bad.why)}
}

// invalidValue is the error for a setting with an invalid value.
type invalidValue struct{ flag, value, why string }

func (e invalidValue) Error() string { return fmt.Sprintf("--%s %s: %s", e.flag, e.value, e.why) }

var plainPath = regexp.MustCompile(`^/[\w./-]+$`)

// setCommand returns a shell command that sets a top-level key to a string, or "" if the file's
// encoding or name needs more care.
func (f *configFile) setCommand(key, value string) string {
	text, err := os.ReadFile(f.path)
	if !plainPath.MatchString(f.path) || err != nil && !errors.Is(err, fs.ErrNotExist) || !utf8.Valid(text) || bytes.HasPrefix(text, []byte("\ufeff")) {
		return ""
	}
	return fmt.Sprintf(`mkdir -p %[1]s; rest=$(grep -sv '^[[:space:]]*%[3]s[[:space:]]*=' %[2]s); printf '%%s\n' '%[3]s = "%[4]s"' "$rest" >%[2]s`,
		filepath.Dir(f.path), f.path, key, value)
}
