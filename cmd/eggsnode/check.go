package main

import (
	"cmp"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"text/tabwriter"

	"github.com/dustin/go-humanize"
	"github.com/spf13/pflag"

	"eggsfs/eggs"
	"eggsfs/internal/display"
	"eggsfs/internal/node"
)

// check prints the settings in force, where each comes from, and what a start would do.
func check(w io.Writer, cfg *node.Config, s *settings) error {
	preview, err := node.Check(*cfg)
	if err != nil {
		return err
	}
	known := preview.Remembered
	for _, name := range []string{"reserve", "repair-rate", "scrub-rate"} {
		if n, err := strconv.ParseInt(known[name], 10, 64); err == nil {
			known[name] = rateText(n)
			if name == "reserve" {
				known[name] = sizeText(uint64(n))
			}
		}
	}
	values, presets := valuesOf(cfg), presetsOf(cfg)
	values["standby"], values["memory-target"] = strconv.FormatBool(s.standby), sizeText(s.memoryTarget)
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprintln(t, "SETTING\tVALUE\tFROM")
	s.flags.VisitAll(func(f *pflag.Flag) {
		set := s.given[f.Name]
		if slices.Contains(onlyFlags, f.Name) || f.Hidden && set == nil {
			return
		}
		text, from := values[f.Name], "default"
		switch {
		case set != nil && text != "":
			from = set.from
		case known[f.Name] != "":
			text, from = known[f.Name], "the data folder"
		case known != nil && f.Name == "disk", f.Name == "block-services" && len(cfg.Disks) > 0:
			text = ""
		default:
			text = cmp.Or(text, presets[f.Name], f.DefValue)
		}
		fmt.Fprintf(t, "%s\t%s\t%s\n", f.Name, cmp.Or(text, "-"), from)
	})
	if err := t.Flush(); err != nil {
		return err
	}
	for _, text := range preview.Warnings {
		fmt.Fprintln(w, "Warning:", text)
	}
	does := "A start makes a new cluster."
	switch {
	case s.standby:
		does = "A start runs no node, because of --standby."
	case preview.MayFound:
		does = "A start makes a new cluster if all other nodes in --join confirm that they have none, or joins theirs."
	case known != nil:
		does = fmt.Sprintf("A start goes on as node %s of cluster %s.", known["node"], cmp.Or(known["cluster"], "-"))
	case !preview.Founds:
		does = "A start joins the cluster of " + strings.Join(cfg.Join, " or ") + "."
	}
	_, err = fmt.Fprintln(w, does)
	return err
}

// valuesOf returns the settings that were read as text, by the names of the flags.
func valuesOf(c *node.Config) map[string]string {
	v := map[string]string{
		"data": c.Data, "listen": c.Listen, "advertise": c.Advertise, "http": c.HTTP, "join": strings.Join(c.Join, ","),
		"key-file": c.KeyFile, "failure-domain": c.FailureDomain, "block-tls": c.BlockTLS, "pprof": c.Pprof,
		"reserve": sizeText(c.Reserve), "gc-interval": display.Duration(c.GCInterval),
		"repair-rate": rateText(c.RepairRate), "scrub-rate": rateText(c.ScrubRate), "test-clock-file": c.TestClockFile,
		"unsafe-test-knobs": strconv.FormatBool(c.UnsafeTestKnobs), "roles": node.RolesText(c.Roles),
	}
	v["backup-dir"], v["create-cluster"] = c.BackupDir, strconv.FormatBool(c.Bootstrap.CreateCluster)
	if source := c.Bootstrap.KeyFrom; source != nil {
		v["key-from"] = source.Path
	}
	if c.BackupInterval != 0 {
		v["backup-interval"] = display.Duration(c.BackupInterval)
	}
	if c.BackupKeep != 0 {
		v["backup-keep"] = strconv.Itoa(c.BackupKeep)
	}
	if c.Replicas != 0 {
		v["replicas"] = strconv.Itoa(c.Replicas)
	}
	if c.BlockServices != 0 {
		v["block-services"] = strconv.Itoa(max(c.BlockServices, 0))
	}
	var disks []string
	for _, d := range c.Disks {
		if d.Class != eggs.ClassAny {
			d.Path += ",class=" + display.Class(uint32(d.Class))
		}
		disks = append(disks, d.Path)
	}
	v["disk"] = strings.Join(disks, " ")
	return v
}

func sizeText(n uint64) string {
	if n == 0 {
		return ""
	}
	return humanize.IBytes(n)
}

func rateText(n int64) string {
	switch {
	case n < 0:
		return "no limit"
	case n == 0:
		return ""
	}
	return humanize.IBytes(uint64(n)) + "/s"
}

// presetsOf returns the defaults that are not in a flag's DefValue.
func presetsOf(c *node.Config) map[string]string {
	return map[string]string{
		"listen": node.DefaultListen, "advertise": "as listen", "http": node.DefaultHTTP, "block-tls": "auto",
		"key-file": filepath.Join(c.Data, "cluster.key"), "replicas": strconv.Itoa(node.DefaultReplicas),
		"roles": node.RolesText(node.RoleMeta | node.RoleBlock | node.RoleUpkeep), "scrub-rate": "by disk",
	}
}
