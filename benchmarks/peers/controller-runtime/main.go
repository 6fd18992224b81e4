// The job of `./dev bench peers` on controller-runtime; job.py describes it. Arguments: workers, number of Servers.
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strconv"
	"sync"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/log/zap"
	metrics "sigs.k8s.io/controller-runtime/pkg/metrics/server"
)

const bySchedule = "spec.schedule"

// firstPass prints a line once every Server has been reconciled.
type firstPass struct {
	mutex    sync.Mutex
	expected int
	seen     map[types.UID]struct{}
}

func (p *firstPass) note(server *Server) {
	p.mutex.Lock()
	defer p.mutex.Unlock()
	if p.seen == nil {
		return
	}
	p.seen[server.UID] = struct{}{}
	if len(p.seen) == p.expected {
		p.seen = nil
		fmt.Println("reconciled")
	}
}

type reconciler struct {
	client.Client
	// uncached reads children, of which there is no cache.
	uncached  client.Reader
	firstPass firstPass
}

func (r *reconciler) Reconcile(ctx context.Context, request ctrl.Request) (ctrl.Result, error) {
	var server Server
	if err := r.Get(ctx, request.NamespacedName, &server); err != nil {
		return ctrl.Result{}, client.IgnoreNotFound(err)
	}
	var schedule Schedule
	if err := r.Get(ctx, client.ObjectKey{Namespace: server.Namespace, Name: server.Spec.Schedule}, &schedule); err != nil {
		return ctrl.Result{}, client.IgnoreNotFound(err)
	}
	if schedule.Status.Active != server.Status.On {
		patch := client.MergeFromWithOptions(server.DeepCopyObject().(*Server), client.MergeFromWithOptimisticLock{})
		flip := r.turnOff
		if schedule.Status.Active {
			flip = r.turnOn
		}
		if err := flip(ctx, &server); err != nil {
			return ctrl.Result{}, err
		}
		if err := r.Status().Patch(ctx, &server, patch); err != nil {
			return ctrl.Result{}, err
		}
	}
	r.firstPass.note(&server)
	return ctrl.Result{}, nil
}

func (r *reconciler) turnOn(ctx context.Context, server *Server) error {
	server.Status.On, server.Status.Children = true, map[string]string{}
	for _, kind := range childKinds {
		object := kind.of(child{ObjectMeta: namedLike(server), Spec: server.Spec.Template})
		if err := ctrl.SetControllerReference(server, object, r.Scheme()); err != nil {
			return err
		}
		err := r.Create(ctx, object)
		if apierrors.IsAlreadyExists(err) {
			err = r.uncached.Get(ctx, client.ObjectKeyFromObject(server), object)
		}
		if err != nil {
			return err
		}
		server.Status.Children[kind.name] = string(object.GetUID())
	}
	return nil
}

func (r *reconciler) turnOff(ctx context.Context, server *Server) error {
	for _, kind := range childKinds {
		uid := types.UID(server.Status.Children[kind.name])
		err := r.Delete(ctx, kind.of(child{ObjectMeta: namedLike(server)}),
			client.Preconditions{UID: &uid}, client.PropagationPolicy(metav1.DeletePropagationBackground))
		if client.IgnoreNotFound(err) != nil {
			return err
		}
	}
	server.Status.On, server.Status.Children = false, nil
	return nil
}

func namedLike(server *Server) metav1.ObjectMeta {
	return metav1.ObjectMeta{Namespace: server.Namespace, Name: server.Name}
}

func (r *reconciler) serversOf(ctx context.Context, schedule client.Object) []ctrl.Request {
	var servers ServerList
	err := r.List(ctx, &servers, client.InNamespace(schedule.GetNamespace()),
		client.MatchingFields{bySchedule: schedule.GetName()}, client.UnsafeDisableDeepCopy)
	if err != nil {
		ctrl.LoggerFrom(ctx).Error(err, "listing the Servers of a Schedule")
	}
	requests := make([]ctrl.Request, len(servers.Items))
	for i := range servers.Items {
		requests[i].NamespacedName = client.ObjectKeyFromObject(&servers.Items[i])
	}
	return requests
}

func run(arguments []string) error {
	if len(arguments) == 3 && arguments[0] == "webhook" {
		return serveWebhook(arguments[1], arguments[2])
	}
	if len(arguments) != 2 {
		return errors.New("arguments: WORKERS SERVERS")
	}
	workers, badWorkers := strconv.Atoi(arguments[0])
	expected, badCount := strconv.Atoi(arguments[1])
	if err := errors.Join(badWorkers, badCount); err != nil {
		return err
	}
	ctrl.SetLogger(zap.New())
	config := ctrl.GetConfigOrDie()
	config.QPS = -1
	manager, err := ctrl.NewManager(config, ctrl.Options{
		Scheme:  newScheme(),
		Cache:   cache.Options{DefaultTransform: cache.TransformStripManagedFields()},
		Metrics: metrics.Options{BindAddress: "0"},
	})
	if err != nil {
		return err
	}
	ctx := ctrl.SetupSignalHandler()
	scheduleOf := func(server client.Object) []string { return []string{server.(*Server).Spec.Schedule} }
	if err := manager.GetFieldIndexer().IndexField(ctx, &Server{}, bySchedule, scheduleOf); err != nil {
		return err
	}
	r := &reconciler{
		Client:    manager.GetClient(),
		uncached:  manager.GetAPIReader(),
		firstPass: firstPass{expected: expected, seen: map[types.UID]struct{}{}},
	}
	err = ctrl.NewControllerManagedBy(manager).
		For(&Server{}).
		Watches(&Schedule{}, handler.EnqueueRequestsFromMapFunc(r.serversOf)).
		WithOptions(controller.Options{MaxConcurrentReconciles: workers}).
		Complete(r)
	if err != nil {
		return err
	}
	return manager.Start(ctx)
}

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}
