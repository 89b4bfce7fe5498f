// Converts Kubernetes OpenAPI documents and custom resource definitions to JSON schemas for kubeconform.

package main

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"sigs.k8s.io/yaml"
)

type object = map[string]any

// writeSchemas writes one JSON schema for each kind, under the name that kubeconform expects. The files are OpenAPI v3
// documents of Kubernetes itself, or custom resource definitions.
func writeSchemas(folder string, files []string) error {
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			return err
		}
		document := object{}
		if err := yaml.Unmarshal(text, &document); err != nil {
			return fmt.Errorf("%s: %w", file, err)
		}
		forbidOthers(document)
		if document["kind"] == "CustomResourceDefinition" {
			err = writeDefined(folder, document)
		} else {
			err = writeBuiltIn(folder, document)
		}
		if err != nil {
			return fmt.Errorf("%s: %w", file, err)
		}
	}
	return nil
}

func writeBuiltIn(folder string, document object) error {
	schemas := at(at(document, "components"), "schemas")
	for name, schema := range schemas {
		kinds, _ := schema.(object)["x-kubernetes-group-version-kind"].([]any)
		if len(kinds) != 1 {
			continue
		}
		kind := kinds[0].(object)
		whole := object{"$ref": "#/components/schemas/" + name, "components": object{"schemas": schemas}}
		if err := write(folder, kind["kind"], kind["group"], kind["version"], whole); err != nil {
			return err
		}
	}
	return nil
}

func writeDefined(folder string, document object) error {
	spec := at(document, "spec")
	versions, _ := spec["versions"].([]any)
	for _, each := range versions {
		version := each.(object)
		schema := at(at(version, "schema"), "openAPIV3Schema")
		// Every object has metadata, but custom resource definitions leave it out.
		at(schema, "properties")["metadata"] = object{"type": "object"}
		if err := write(folder, at(spec, "names")["kind"], spec["group"], version["name"], schema); err != nil {
			return err
		}
	}
	return nil
}

func write(folder string, kind, group, version any, schema object) error {
	first, _, _ := strings.Cut(fmt.Sprint(group), ".")
	parts := []string{fmt.Sprint(kind), first, fmt.Sprint(version)}
	if first == "" {
		parts = []string{fmt.Sprint(kind), fmt.Sprint(version)}
	}
	text, err := json.Marshal(schema)
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(folder, strings.ToLower(strings.Join(parts, "-"))+".json"), text, 0o644)
}

// forbidOthers makes every object schema reject unknown fields, so that a misspelled field is an error.
func forbidOthers(node any) {
	switch node := node.(type) {
	case object:
		_, named := node["properties"].(object)
		_, open := node["additionalProperties"]
		if named && !open && node["x-kubernetes-preserve-unknown-fields"] == nil {
			node["additionalProperties"] = false
		}
		for _, child := range node {
			forbidOthers(child)
		}
	case []any:
		for _, child := range node {
			forbidOthers(child)
		}
	}
}

// at returns the object under a key, or an empty object.
func at(of object, key string) object {
	found, _ := of[key].(object)
	if found == nil {
		return object{}
	}
	return found
}
