// SPDX-License-Identifier: BSD-2-Clause

package satld

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"satld/test/fieldcase"
)

// layers is the order of docs/architecture.md, from the top: a package imports
// only packages of lower layers. Packages on one line do not import each other.
var layers = [][]string{
	{"cmd/satld", "cmd/satl", "cmd/satl-init"},
	{"api"},
	{
		"api/internal/builds", "api/internal/containers", "api/internal/images", "api/internal/logs", "api/internal/networks", "api/internal/nodes", "api/internal/oneoffs", "api/internal/processes",
		"api/internal/monitoring", "api/internal/notifications", "api/internal/routing", "api/internal/secrets", "api/internal/services", "api/internal/swarm", "api/internal/system", "api/internal/trials", "api/internal/volumes",
	},
	{"api/internal/notify", "api/internal/deploywatch"},
	{"api/history", "api/internal/admit", "api/internal/diagnosis", "api/internal/httpx", "api/internal/hostfacts", "api/internal/incident"},
	{"api/internal/served", "api/internal/managing"},
	{"dashboard"},
	{"api/apps"},
	{"cluster/storeevents"},
	{"cluster/networkops", "cluster/volumeops", "cluster/swarmops", "cluster/imageops", "cluster/imagecopy"},
	{"cluster/objects", "cluster/access", "cluster/nodeapi"},
	{"cluster"},
	{"cluster/internal/guard", "cluster/internal/peertraffic"},
	{"cluster/allocator", "cluster/sitecerts"},
	{"cluster/internal"},
	{"cluster/peers"},
	{"internal/model/stacks"},
	{"internal/model/deploys", "internal/model/progress"},
	{"api/satl"}, // only types; a deploy stores the problem that has ended it
	{"orchestrator"},
	{"raft"},
	{"build"},
	{"executor"},
	{"swarmspec"},
	{"healthcheck"},
	{"traffic", "gateway"},
	{"pf", "traffic/nft", "traffic/forward"},
	{"traffic/redirect"},
	{"traffic/dns"},
	{"network/wireguard", "network/senders"},
	{"network"},
	{"jail"},
	{"volume", "image"},
	{"internal/host"},
	{"internal/model"},
	{"internal/store"},
	{"internal/util"},
}

// walls are imports that the layers allow, but that these entries must not have.
var walls = map[string]string{
	"api/internal/admit":           "net/http",
	"cluster":                      "satld/executor",
	"cluster/allocator":            "satld/executor",
	"cluster/internal":             "satld/executor",
	"cluster/internal/guard":       "satld/executor",
	"cluster/internal/peertraffic": "satld/executor",
}

// unlayered trees hold tests, benchmarks and scripts, which may import anything.
var unlayered = []string{"test", "bench", "scripts", "testdata"}

// longest is how many lines a source file may have before it surely holds
// more than one noun.
const longest = 500

// layer returns the index in layers of the entry that holds pkg, and the entry.
// Of several entries the longest one counts: api/apps is not part of api.
func layer(pkg string) (index int, entry string) {
	index = -1
	for i, l := range layers {
		for _, p := range l {
			if (pkg == p || strings.HasPrefix(pkg, p+"/")) && len(p) > len(entry) {
				index, entry = i, p
			}
		}
	}
	return index, entry
}

// source is a parsed Go file of the module.
type source struct {
	path, pkg string
	file      *ast.File
	fset      *token.FileSet
}

// parsed returns every Go file of the module. It parses them once for all tests.
var parsed = sync.OnceValues(func() (all []source, err error) {
	err = filepath.WalkDir(".", func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if d.IsDir() && (strings.HasPrefix(d.Name(), ".") && path != "." || d.Name() == "testdata") {
			return filepath.SkipDir
		}
		if d.IsDir() || !strings.HasSuffix(path, ".go") {
			return nil
		}
		fset := token.NewFileSet()
		file, err := parser.ParseFile(fset, path, nil, parser.ParseComments)
		all = append(all, source{path, filepath.ToSlash(filepath.Dir(path)), file, fset})
		return err
	})
	return all, err
})

// sources calls each for every Go file of the module.
func sources(t *testing.T, each func(path, pkg string, file *ast.File, fset *token.FileSet)) {
	t.Helper()
	all, err := parsed()
	if err != nil {
		t.Fatal(err)
	}
	for _, s := range all {
		each(s.path, s.pkg, s.file, s.fset)
	}
}

// product calls each for the files of the programs, without tests and their helpers.
func product(t *testing.T, each func(path, pkg string, file *ast.File, fset *token.FileSet)) {
	t.Helper()
	sources(t, func(path, pkg string, file *ast.File, fset *token.FileSet) {
		if top, _, _ := strings.Cut(pkg, "/"); pkg != "." && !slices.Contains(unlayered, top) && path != "cmd/satld/fakefreebsd.go" && !strings.HasSuffix(path, "_test.go") {
			each(path, pkg, file, fset)
		}
	})
}

func TestImportsPointDown(t *testing.T) {
	product(t, func(path, pkg string, file *ast.File, _ *token.FileSet) {
		from, own := layer(pkg)
		if from < 0 {
			t.Errorf("%s: package %s has no place in the layers", path, pkg)
			return
		}
		for _, spec := range file.Imports {
			imported, err := strconv.Unquote(spec.Path.Value)
			if err != nil {
				t.Fatal(err)
			}
			if imported == walls[own] {
				t.Errorf("%s imports %s, which %s must do without", path, imported, own)
			}
			inside, ok := strings.CutPrefix(imported, "satld/")
			if !ok {
				continue
			}
			to, other := layer(inside)
			switch {
			case to < 0:
				t.Errorf("%s imports %s, which has no place in the layers", path, inside)
			case to < from, to == from && own != other:
				t.Errorf("%s imports %s: imports point down", path, inside)
			}
		}
	})
}

// The client, and what it shares with the daemon, import nothing else of it. `make vet` builds it for
// other systems.
func TestClientImportsNoDaemon(t *testing.T) {
	shared := regexp.MustCompile(`^(cmd/satl|api/satl|build/request|dashboard|internal)(/|$)`)
	product(t, func(path, pkg string, file *ast.File, _ *token.FileSet) {
		for _, spec := range file.Imports {
			if imported, ok := strings.CutPrefix(strings.Trim(spec.Path.Value, `"`), "satld/"); ok && shared.MatchString(pkg) && !shared.MatchString(imported) {
				t.Errorf("%s imports %s, a package of the daemon", path, imported)
			}
		}
	})
}

// SwarmKit's package log makes gRPC write to stderr as soon as it is linked.
func TestClientLacksTheLogOfSwarmKit(t *testing.T) {
	deps, err := exec.CommandContext(t.Context(), "go", "list", "-deps", "./cmd/satl").Output()
	if err != nil {
		t.Fatal(err)
	}
	if slices.Contains(strings.Fields(string(deps)), "github.com/moby/swarmkit/v2/log") {
		t.Error("satl links SwarmKit's package log")
	}
}

// The model and what it imports only compute.
func TestModelStaysOffTheHost(t *testing.T) {
	pure := regexp.MustCompile(`^(internal/(model|store|util)|api/satl)(/|$)`)
	system := regexp.MustCompile(`^"(os|net/http|golang.org/x/sys|github.com/moby/sys)["/]`)
	call := regexp.MustCompile(`^(syscall\.|net\.(Dial|Listen|Lookup|Interface))`) // their types and errors are fine
	product(t, func(path, pkg string, file *ast.File, fset *token.FileSet) {
		if !pure.MatchString(pkg) {
			return
		}
		for _, spec := range file.Imports {
			imported, ours := strings.CutPrefix(strings.Trim(spec.Path.Value, `"`), "satld/")
			if system.MatchString(spec.Path.Value) || ours && !pure.MatchString(imported) {
				t.Errorf("%s imports %s, which can reach the host", path, imported)
			}
		}
		for n := range ast.Preorder(file) {
			if c, ok := n.(*ast.CallExpr); ok && call.MatchString(types.ExprString(c.Fun)) {
				t.Errorf("%s: %s belongs in internal/host", fset.Position(c.Pos()), types.ExprString(c.Fun))
			}
		}
	})
}

// New jobs of these packages get packages of their own.
func TestPackagesStaySmall(t *testing.T) {
	files := map[string]int{}
	product(t, func(_, pkg string, _ *ast.File, _ *token.FileSet) { files[pkg]++ })
	for pkg, most := range map[string]int{"api": 25, "cluster": 45} {
		if files[pkg] == 0 || files[pkg] > most {
			t.Errorf("package %s has %d files, want 1 to %d", pkg, files[pkg], most)
		}
	}
}

// explaining lists the packages that explain failures.
var explaining = []string{
	"api/internal/diagnosis", "api/internal/diagnosis/internal/problem", "api/internal/incident", "api/internal/deploywatch", "cmd/satl/internal/buildhelp",
	"cmd/satl/internal/fileline", "internal/model/deploys", "internal/model/progress", "internal/model/reason", "internal/model/refusal",
	"internal/model/remedy", "internal/model/revision", "internal/model/stacks",
}

// A new rule is a function in a list, and not one more method.
func TestExplainingTypesStaySmall(t *testing.T) {
	const most = 40
	methods := map[string]int{}
	product(t, func(_, pkg string, file *ast.File, _ *token.FileSet) {
		for _, d := range file.Decls {
			if f, is := d.(*ast.FuncDecl); is && f.Recv != nil && slices.Contains(explaining, pkg) {
				methods[pkg+"."+strings.TrimPrefix(types.ExprString(f.Recv.List[0].Type), "*")]++
			}
		}
	})
	for name, n := range methods {
		if n > most {
			t.Errorf("%s has %d methods, more than %d", name, n, most)
		}
	}
}

// Code branches on typed errors. Where only a text is available, internal/model/reason searches it.
func TestNoSearchInErrors(t *testing.T) {
	search := regexp.MustCompile(`^strings\.(Contains|HasPrefix|HasSuffix|Index|EqualFold)\w*$|\.MatchString$`)
	message := regexp.MustCompile(`\.(Error\(\)|Message\(\)|Status\.Err|Status\.Message)$`)
	product(t, func(_, _ string, file *ast.File, fset *token.FileSet) {
		for n := range ast.Preorder(file) {
			if call, ok := n.(*ast.CallExpr); ok && search.MatchString(types.ExprString(call.Fun)) && message.MatchString(types.ExprString(call.Args[0])) {
				t.Errorf("%s: %s: use errors.Is or internal/model/reason", fset.Position(call.Pos()), types.ExprString(call))
			}
		}
	})
}

func TestEveryFileIsHeaded(t *testing.T) {
	sources(t, func(path, _ string, _ *ast.File, _ *token.FileSet) {
		data, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		if !strings.HasPrefix(string(data), "// SPDX-License-Identifier: BSD-2-Clause\n") {
			t.Errorf("%s: no SPDX header", path)
		}
	})
}

func TestEveryPackageIsDocumented(t *testing.T) {
	documented := map[string]bool{}
	sources(t, func(path, pkg string, file *ast.File, _ *token.FileSet) {
		if strings.HasSuffix(path, "_test.go") {
			return
		}
		documented[pkg] = documented[pkg] || file.Doc != nil
	})
	for pkg, ok := range documented {
		if !ok {
			t.Errorf("package %s has no doc comment", pkg)
		}
	}
}

func TestFilesHoldOneNoun(t *testing.T) {
	sources(t, func(path, _ string, file *ast.File, fset *token.FileSet) {
		if strings.HasSuffix(path, "_test.go") {
			return
		}
		if n := fset.Position(file.End()).Line; n > longest {
			t.Errorf("%s has %d lines: does it still hold one noun?", path, n)
		}
	})
}

// fileName finds what looks like a source file or a page in a text.
var fileName = regexp.MustCompile(`[\w./-]*\w\.(md|go|txt)\b`)

// TestCitedFilesExist reports comments and pages that cite a page or a source
// file that is not in this repository.
func TestCitedFilesExist(t *testing.T) {
	var files []string
	err := filepath.WalkDir(".", func(path string, d fs.DirEntry, err error) error {
		if err == nil && !d.IsDir() {
			files = append(files, "/"+filepath.ToSlash(path))
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	check := func(in, text string) {
		for _, name := range fileName.FindAllString(text, -1) {
			name = "/" + strings.TrimLeft(name, "./")
			if !slices.ContainsFunc(files, func(f string) bool { return strings.HasSuffix(f, name) }) {
				t.Errorf("%s cites %s, which does not exist", in, name[1:])
			}
		}
	}
	sources(t, func(path, _ string, file *ast.File, _ *token.FileSet) {
		for _, c := range file.Comments {
			check(path, c.Text())
		}
	})
	for page, text := range pages(t) {
		check(page, text)
	}
}

// TestFieldCases reports cases of testdata/cases that no test names or reads, and
// cases that tests name and that are not there.
func TestFieldCases(t *testing.T) {
	cases, err := fieldcase.Read("testdata/cases")
	if err != nil || len(cases) == 0 {
		t.Fatalf("no cases: %v", err)
	}
	named := map[string]bool{}
	tables := map[string][]string{} // IDs of the cases with a table
	var topics []string
	for _, c := range cases {
		named[c.ID] = false
		topics = append(topics, c.ID[:strings.LastIndex(c.ID, "-")])
		for name := range c.Tables {
			tables[name] = append(tables[name], c.ID)
		}
	}
	read := regexp.MustCompile(`\bfieldcase\.Run\(t, "([\w-]+)"`)
	cited := regexp.MustCompile(`\b(?:` + strings.Join(topics, "|") + `)-\d+\b`)
	sources(t, func(path, _ string, file *ast.File, _ *token.FileSet) {
		if !strings.HasSuffix(path, "_test.go") {
			return
		}
		text, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		for _, name := range cited.FindAllString(string(text), -1) {
			if _, ok := named[name]; !ok {
				t.Errorf("%s names case %s, which is not in testdata/cases", path, name)
			}
			named[name] = true
		}
		for _, m := range read.FindAllStringSubmatch(string(text), -1) {
			for _, id := range tables[m[1]] {
				named[id] = true
			}
			delete(tables, m[1])
		}
	})
	for name := range tables {
		t.Errorf("no test reads the table %s", name)
	}
	for name, ok := range named {
		if !ok {
			t.Errorf("no test names case %s", name)
		}
	}
}

// TestDocsNameRealTests reports tests that a page names and that do
// not exist.
func TestDocsNameRealTests(t *testing.T) {
	exists := map[string]bool{}
	sources(t, func(_, _ string, file *ast.File, _ *token.FileSet) {
		for _, d := range file.Decls {
			if f, ok := d.(*ast.FuncDecl); ok {
				exists[f.Name.Name] = true
			}
		}
	})
	for page, text := range pages(t) {
		for _, name := range regexp.MustCompile(`\b(Test|Fuzz|Benchmark)[A-Z]\w+`).FindAllString(text, -1) {
			if !exists[name] {
				t.Errorf("%s names %s, which does not exist", page, name)
			}
		}
	}
}

// flagReaders are the packages that pass on a traffic.Backend. Its flags are for earlier releases.
var flagReaders = []string{"traffic", "cluster/peers", "cluster/internal/peertraffic", "swarmspec"}

func TestOneFileKnowsTheFlagsOfBackends(t *testing.T) {
	flags := []string{"Serving", "Unhealthy", "Fit", "Process", "Stage", "LastResort", "Failing", "Ejected", "Lost"}
	// The fields of the same names that reports, rules and configurations have.
	others := []string{"c.Serving", "r.Failing", "other.Failing", "f.Lost", "t.cfg.Lost"}
	product(t, func(path, pkg string, file *ast.File, fset *token.FileSet) {
		if !slices.Contains(flagReaders, pkg) || path == "traffic/flags.go" {
			return
		}
		called := make(map[ast.Expr]bool)
		ast.Inspect(file, func(n ast.Node) bool {
			if call, ok := n.(*ast.CallExpr); ok {
				called[call.Fun] = true
			}
			field, ok := n.(*ast.SelectorExpr)
			if !ok || called[field] || !slices.Contains(flags, field.Sel.Name) {
				return true
			}
			ofPackage := slices.Contains([]string{"traffic", "condition", "peers", "route"}, types.ExprString(field.X))
			if name := types.ExprString(field); !ofPackage && !slices.Contains(others, name) {
				t.Errorf("%s: %s: use Backend.Standing or a condition.Choice", fset.Position(field.Pos()), name)
			}
			return true
		})
	})
}

// Every stop has a cause and passes the guard, because only intent.Execute gives the order.
func TestOnePlaceStopsTasks(t *testing.T) {
	order := regexp.MustCompile(`\.DesiredState = api\.TaskState(Shutdown|Remove)$`)
	var places []string
	product(t, func(path, pkg string, file *ast.File, _ *token.FileSet) {
		if !strings.HasPrefix(pkg, "orchestrator") {
			return
		}
		for n := range ast.Preorder(file) {
			assignment, ok := n.(*ast.AssignStmt)
			if !ok {
				continue
			}
			for i, value := range assignment.Rhs {
				if order.MatchString(types.ExprString(assignment.Lhs[i]) + " = " + types.ExprString(value)) {
					places = append(places, path)
				}
			}
		}
	})
	if places = slices.Compact(places); !slices.Equal(places, []string{"orchestrator/internal/intent/intent.go"}) {
		t.Errorf("tasks are stopped in %v", places)
	}
}
