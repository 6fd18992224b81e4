// fluxsync applies and judges objects with the libraries of Flux's kustomize-controller.
//
//	fluxsync sync   < {"kustomization": ..., "objects": [...]}   applies to the cluster of KUBECONFIG, and waits
//	fluxsync health < {"kustomization": ..., "objects": [...]}   judges the objects as given, without a server
//
// Both print JSON. Sources, pruning and the status of the Kustomization are left out.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/fluxcd/cli-utils/pkg/kstatus/polling"
	"github.com/fluxcd/cli-utils/pkg/kstatus/polling/clusterreader"
	"github.com/fluxcd/cli-utils/pkg/kstatus/polling/engine"
	"github.com/fluxcd/cli-utils/pkg/kstatus/status"
	"github.com/fluxcd/pkg/apis/kustomize"
	"github.com/fluxcd/pkg/runtime/cel"
	"github.com/fluxcd/pkg/ssa"
	"github.com/fluxcd/pkg/ssa/normalize"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/client-go/tools/clientcmd"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

const fieldManager = "kustomize-controller"

type request struct {
	Kustomization struct {
		Spec struct {
			Wait    bool                          `json:"wait"`
			Timeout metav1.Duration               `json:"timeout"`
			Checks  []kustomize.CustomHealthCheck `json:"healthCheckExprs"`
		} `json:"spec"`
	} `json:"kustomization"`
	Objects []*unstructured.Unstructured `json:"objects"`
}

func main() {
	commands := map[string]func(context.Context, request) (any, error){"sync": sync, "health": health}
	if len(os.Args) != 2 || commands[os.Args[1]] == nil {
		exitOn(errors.New("usage: fluxsync sync|health < REQUEST"))
	}
	var asked request
	exitOn(json.NewDecoder(os.Stdin).Decode(&asked))
	answer, err := commands[os.Args[1]](context.Background(), asked)
	exitOn(err)
	exitOn(json.NewEncoder(os.Stdout).Encode(answer))
}

func exitOn(err error) {
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// sync returns what was done to each object, and why the health check did not pass.
func sync(ctx context.Context, asked request) (any, error) {
	spec := asked.Kustomization.Spec
	manager, err := connect(spec.Checks)
	if err != nil {
		return nil, err
	}
	if err := normalize.UnstructuredList(asked.Objects); err != nil {
		return nil, err
	}
	// The controller takes over, and so removes, what managers with these prefixes have written.
	options := ssa.DefaultApplyOptions()
	for _, prefix := range []string{"kubectl", "before-first-apply", fieldManager} {
		options.Cleanup.FieldManagers = append(options.Cleanup.FieldManagers,
			ssa.FieldManager{Name: prefix, OperationType: metav1.ManagedFieldsOperationUpdate})
	}
	options.Cleanup.FieldManagers = append(options.Cleanup.FieldManagers,
		ssa.FieldManager{Name: "kubectl", OperationType: metav1.ManagedFieldsOperationApply})
	options.Cleanup.Annotations = []string{"kubectl.kubernetes.io/last-applied-configuration"}
	changes, err := manager.ApplyAllStaged(ctx, asked.Objects, options)
	if err != nil {
		return nil, err
	}
	answer := map[string]any{"actions": changes.ToMap(), "unhealthy": ""}
	if spec.Wait {
		waiting := ssa.WaitOptions{Interval: 500 * time.Millisecond, Timeout: spec.Timeout.Duration, FailFast: true}
		if err := manager.WaitForSetWithContext(ctx, changes.ToObjMetadataSet(), waiting); err != nil {
			answer["unhealthy"] = err.Error()
		}
	}
	return answer, nil
}

func connect(checks []kustomize.CustomHealthCheck) (*ssa.ResourceManager, error) {
	path := os.Getenv("KUBECONFIG")
	if path == "" {
		return nil, errors.New("KUBECONFIG is not set; no other cluster is tried")
	}
	config, err := clientcmd.BuildConfigFromFlags("", path)
	if err != nil {
		return nil, err
	}
	config.QPS = -1
	cluster, err := client.New(config, client.Options{})
	if err != nil {
		return nil, err
	}
	reader, err := cel.NewStatusReader(checks)
	if err != nil {
		return nil, err
	}
	poller := polling.NewStatusPoller(cluster, cluster.RESTMapper(), polling.Options{
		CustomStatusReaders:  []engine.StatusReader{reader(cluster.RESTMapper())},
		ClusterReaderFactory: engine.ClusterReaderFactoryFunc(clusterreader.NewDirectClusterReader),
	})
	return ssa.NewResourceManager(cluster, poller, ssa.Owner{Field: fieldManager, Group: "kustomize.toolkit.fluxcd.io"}), nil
}

// health returns the status of each object: by the Kustomization's expressions for its kind, or else by kstatus.
func health(ctx context.Context, asked request) (any, error) {
	evaluators := map[string]*cel.StatusEvaluator{}
	for _, check := range asked.Kustomization.Spec.Checks {
		evaluator, err := cel.NewStatusEvaluator(&check.HealthCheckExpressions)
		if err != nil {
			return nil, err
		}
		evaluators[check.Kind] = evaluator
	}
	found := []status.Status{}
	for _, object := range asked.Objects {
		result, err := status.Compute(object)
		if evaluator := evaluators[object.GetKind()]; evaluator != nil {
			result, err = evaluator.Evaluate(ctx, object)
		}
		if err != nil {
			return nil, fmt.Errorf("%s %s: %w", object.GetKind(), object.GetName(), err)
		}
		found = append(found, result.Status)
	}
	return found, nil
}
