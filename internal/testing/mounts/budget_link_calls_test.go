package mounts

import (
	"fmt"
	"path"
)

// linksAndMoves has the calls that give a file a name in another directory.
func (b budget) linksAndMoves() {
	const files = 100
	b.mount(1, false)
	dirs := b.dirPerShard(2)
	here, far := dirs[0], dirs[1]
	each := func(row, from, to string, call func(p *process, from, to string)) {
		b.run("", 1, files, on(from+"I", doStat))
		b.run(row, 1, files, func(p *process, _, i int) { call(p, fmt.Sprint(from, i), fmt.Sprint(to, i)) })
	}
	link := func(p *process, from, to string) { p.ok(p.link(from, to)) }
	move := func(p *process, from, to string) { p.ok(p.rename(from, to, 0)) }
	for _, names := range []string{"/aI", "/bI", "/cI", "/dI"} {
		b.run("", 1, files, on(here+names, doCreate))
	}
	each("first link, one shard", here+"/a", here+"/e", link)
	each("first link between shards", here+"/b", far+"/b", link)
	each("later link between shards", here+"/b", far+"/e", link)
	each("first link between shards, stat of parent", here+"/d", far+"/d", func(p *process, from, to string) {
		link(p, from, to)
		doStat(p, path.Dir(to))
	})
	each("move between shards", here+"/c", far+"/c", move)
	each("move of a link between shards", here+"/b", far+"/f", move)
}
