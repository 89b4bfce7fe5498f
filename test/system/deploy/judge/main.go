// Judges the Kubernetes files by the code of the tools that read them: the chart by helm's linter and renderer, what
// it makes by kubeconform. Both as libraries, since building the programs themselves takes minutes.
//
//	judge schemas FOLDER FILE...         makes JSON schemas of what these files describe
//	judge chart FOLDER CHART VALUES...   judges CHART with each of these lists of values ("a=1,b=2")
//	judge files FOLDER FILE...           judges each of these files
package main

import (
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"sort"
	"strings"

	"github.com/yannh/kubeconform/pkg/validator"
	"helm.sh/helm/v4/pkg/chart/common"
	"helm.sh/helm/v4/pkg/chart/common/util"
	"helm.sh/helm/v4/pkg/chart/v2/lint"
	"helm.sh/helm/v4/pkg/chart/v2/loader"
	"helm.sh/helm/v4/pkg/engine"
	"helm.sh/helm/v4/pkg/strvals"
)

// Verdict is what is said of one set of Kubernetes files.
type Verdict struct {
	Kinds  []string `json:"kinds"`
	Faults []string `json:"faults"`
}

func main() {
	if err := run(os.Args[1:], os.Stdout); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func run(args []string, out io.Writer) error {
	if len(args) < 3 {
		return fmt.Errorf("usage: judge schemas|chart|files FOLDER ...")
	}
	task, folder, rest := args[0], args[1], args[2:]
	if task == "schemas" {
		return writeSchemas(folder, rest)
	}
	places := []string{filepath.Join(folder, "{{ .ResourceKind }}{{ .KindSuffix }}.json")}
	judge, err := validator.New(places, validator.Opts{Strict: true})
	if err != nil {
		return err
	}
	try := func(file string) (Verdict, error) {
		text, err := os.ReadFile(file)
		return verdictOf(judge, map[string]string{file: string(text)}), err
	}
	if task == "chart" {
		chart := rest[0]
		rest = rest[1:]
		try = func(values string) (Verdict, error) { return tryChart(judge, chart, values) }
	}
	verdicts := []Verdict{}
	for _, each := range rest {
		verdict, err := try(each)
		if err != nil {
			return err
		}
		verdicts = append(verdicts, verdict)
	}
	return json.NewEncoder(out).Encode(verdicts)
}

func tryChart(judge validator.Validator, path string, list string) (Verdict, error) {
	set, err := strvals.Parse(list)
	if err != nil {
		return Verdict{}, err
	}
	chart, err := loader.Load(path)
	if err != nil {
		return Verdict{}, err
	}
	release := common.ReleaseOptions{Name: "orders", Namespace: "default", Revision: 1, IsInstall: true}
	values, err := util.ToRenderValues(chart, set, release, common.DefaultCapabilities)
	if err != nil {
		return Verdict{}, err
	}
	made, err := engine.Render(chart, values)
	if err != nil {
		return Verdict{}, err
	}
	verdict := verdictOf(judge, made)
	for _, message := range lint.RunAll(path, set, "default").Messages {
		// That a chart should have an icon is the one thing which is said below a warning.
		if message.Severity > 1 {
			verdict.Faults = append(verdict.Faults, message.Error())
		}
	}
	return verdict, nil
}

func verdictOf(judge validator.Validator, files map[string]string) Verdict {
	verdict := Verdict{Kinds: []string{}, Faults: []string{}}
	for name, text := range files {
		if strings.HasPrefix(filepath.Base(name), "_") {
			continue
		}
		for _, result := range judge.Validate(name, io.NopCloser(strings.NewReader(text))) {
			if result.Status == validator.Empty {
				continue
			}
			if signature, err := result.Resource.Signature(); err == nil {
				verdict.Kinds = append(verdict.Kinds, signature.Kind)
			}
			if result.Status != validator.Valid {
				verdict.Faults = append(verdict.Faults, fmt.Sprintf("%s: %v", name, result.Err))
			}
		}
	}
	sort.Strings(verdict.Kinds)
	sort.Strings(verdict.Faults)
	return verdict
}
