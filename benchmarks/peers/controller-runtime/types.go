package main

import (
	"maps"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

var groupVersion = schema.GroupVersion{Group: "peers.example.com", Version: "v1"}

type Schedule struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata"`
	Status            struct {
		Active bool `json:"active"`
	} `json:"status"`
}

type Server struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata"`
	Spec              struct {
		Schedule string            `json:"schedule"`
		Template map[string]string `json:"template"`
	} `json:"spec"`
	Status struct {
		On bool `json:"on"`
		// Children maps a kind to a uid.
		Children map[string]string `json:"children,omitempty"`
	} `json:"status"`
}

// child is what the three kinds of children have in common. A scheme needs a type for each.
type child struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata"`
	Spec              map[string]string `json:"spec"`
}

type (
	Bootstrap struct{ child }
	Host      struct{ child }
	Machine   struct{ child }
)

var childKinds = []struct {
	name string
	of   func(child) client.Object
}{
	{"Bootstrap", func(c child) client.Object { return &Bootstrap{c} }},
	{"Host", func(c child) client.Object { return &Host{c} }},
	{"Machine", func(c child) client.Object { return &Machine{c} }},
}

type ScheduleList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata"`
	Items           []Schedule `json:"items"`
}

type ServerList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata"`
	Items           []Server `json:"items"`
}

func newScheme() *runtime.Scheme {
	scheme := runtime.NewScheme()
	scheme.AddKnownTypes(groupVersion, &Schedule{}, &ScheduleList{}, &Server{}, &ServerList{})
	scheme.AddKnownTypes(groupVersion, &Bootstrap{}, &Host{}, &Machine{})
	metav1.AddToGroupVersion(scheme, groupVersion)
	return scheme
}

// The rest does what controller-gen would generate.

func (s *Schedule) DeepCopyObject() runtime.Object {
	out := *s
	s.ObjectMeta.DeepCopyInto(&out.ObjectMeta)
	return &out
}

func (s *Server) DeepCopyObject() runtime.Object {
	out := *s
	s.ObjectMeta.DeepCopyInto(&out.ObjectMeta)
	out.Spec.Template = maps.Clone(s.Spec.Template)
	out.Status.Children = maps.Clone(s.Status.Children)
	return &out
}

func (c *child) clone() child {
	return child{c.TypeMeta, *c.ObjectMeta.DeepCopy(), maps.Clone(c.Spec)}
}

func (b *Bootstrap) DeepCopyObject() runtime.Object { return &Bootstrap{b.clone()} }
func (h *Host) DeepCopyObject() runtime.Object      { return &Host{h.clone()} }
func (m *Machine) DeepCopyObject() runtime.Object   { return &Machine{m.clone()} }

func (l *ScheduleList) DeepCopyObject() runtime.Object {
	out := &ScheduleList{l.TypeMeta, *l.ListMeta.DeepCopy(), make([]Schedule, len(l.Items))}
	for i := range l.Items {
		out.Items[i] = *l.Items[i].DeepCopyObject().(*Schedule)
	}
	return out
}

func (l *ServerList) DeepCopyObject() runtime.Object {
	out := &ServerList{l.TypeMeta, *l.ListMeta.DeepCopy(), make([]Server, len(l.Items))}
	for i := range l.Items {
		out.Items[i] = *l.Items[i].DeepCopyObject().(*Server)
	}
	return out
}
