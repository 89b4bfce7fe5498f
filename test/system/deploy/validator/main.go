// Validates Kubernetes manifests with kubeconform's library, offline, against schemas in a folder.
//
//	validator schemas FOLDER FILE...   converts OpenAPI documents and CRDs into JSON schemas in FOLDER
//	validator validate FOLDER FILE     prints the kinds and the schema violations in FILE as JSON
package main

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"sort"

	"github.com/yannh/kubeconform/pkg/validator"
)

// Report is the result of validating one file.
type Report struct {
	Kinds  []string `json:"kinds"`
	Errors []string `json:"errors"`
}

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func run(args []string) error {
	if len(args) < 3 {
		return fmt.Errorf("usage: validator schemas|validate FOLDER FILE")
	}
	if args[0] == "schemas" {
		return writeSchemas(args[1], args[2:])
	}
	return validate(args[1], args[2])
}

func validate(folder, path string) error {
	locations := []string{filepath.Join(folder, "{{ .ResourceKind }}{{ .KindSuffix }}.json")}
	checker, err := validator.New(locations, validator.Opts{Strict: true})
	if err != nil {
		return err
	}
	file, err := os.Open(path)
	if err != nil {
		return err
	}
	report := Report{Kinds: []string{}, Errors: []string{}}
	for _, result := range checker.Validate(path, file) {
		if result.Status == validator.Empty {
			continue
		}
		if signature, err := result.Resource.Signature(); err == nil {
			report.Kinds = append(report.Kinds, signature.Kind)
		}
		if result.Status != validator.Valid {
			report.Errors = append(report.Errors, fmt.Sprint(result.Err))
		}
	}
	sort.Strings(report.Kinds)
	return json.NewEncoder(os.Stdout).Encode(report)
}
