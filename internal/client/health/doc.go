// Package health turns the status reports of a cluster's nodes into a list of problems and one overall state. It is the
// only place that decides what `eggs status` and the status page report as a problem.
//
// Diagnose is a pure function. The package sends no requests, reads no clock and repairs nothing: package client
// collects the reports, and package safety defines when a file is lost, degraded or at risk.
//
// Each problem is reported once, under its root cause, with a recommended action. docs/runbook quotes the messages, so
// change both together.
package health
