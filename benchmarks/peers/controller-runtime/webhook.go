package main

import (
	"context"
	"errors"
	"strconv"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/kubernetes/scheme"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/log/zap"
	"sigs.k8s.io/controller-runtime/pkg/webhook"
	"sigs.k8s.io/controller-runtime/pkg/webhook/admission"
)

type ownerRequired struct{}

func (ownerRequired) ValidateCreate(_ context.Context, config *corev1.ConfigMap) (admission.Warnings, error) {
	if _, found := config.Data["owner"]; !found {
		return nil, errors.New("data.owner is required")
	}
	return nil, nil
}

func (v ownerRequired) ValidateUpdate(ctx context.Context, _, config *corev1.ConfigMap) (admission.Warnings, error) {
	return v.ValidateCreate(ctx, config)
}

func (ownerRequired) ValidateDelete(context.Context, *corev1.ConfigMap) (admission.Warnings, error) {
	return nil, nil
}

// serveWebhook is the program of `./dev bench webhook`.
func serveWebhook(port, certDir string) error {
	number, err := strconv.Atoi(port)
	if err != nil {
		return err
	}
	ctrl.SetLogger(zap.New())
	server := webhook.NewServer(webhook.Options{Host: "127.0.0.1", Port: number, CertDir: certDir})
	server.Register("/validate--v1-configmap", admission.WithValidator[*corev1.ConfigMap](scheme.Scheme, ownerRequired{}))
	return server.Start(ctrl.SetupSignalHandler())
}
