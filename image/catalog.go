// SPDX-License-Identifier: BSD-2-Clause

package image

import (
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"satld/internal/host/atomicfile"
	"satld/internal/host/fstree"
	"satld/internal/host/unreadable"
	"satld/internal/model/diskspace"
	"satld/internal/util/fault"
)

// catalog is the list of images, with their names and configs. Each image in it
// holds its layers. On disk, in StateDir/images:
//
//	index.json     the list, replaced atomically; index.json.old is the previous version
//	configs/<hex>  each image's config, as it came
//	manifests/     see Manifests; by the hex of a registry's digest
//	reserve        see reserve
//
// A config is in place before the index names the image, and is deleted after the
// index has stopped naming it.
type catalog struct {
	dir     string
	log     *slog.Logger
	layers  *layerStore
	reserve reserve

	unreadable *unreadableFiles

	edit    sync.Mutex // held while the index changes; locked before mu
	unsaved bool       // a full disk has kept a removal out of the index file; guarded by edit

	mu      sync.Mutex
	index   index
	configs map[string]config // by image ID; lacks unreadable ones
}

const (
	indexName    = "index.json"
	oldIndexName = "index.json.old"
)

func (c *catalog) path(elem ...string) string {
	return filepath.Join(append([]string{c.dir}, elem...)...)
}

func (c *catalog) configPath(id string) string { return c.path("configs", hexOf(id)) }

// lookUp finds an image as index.find does. One whose config is unreadable counts as missing, so that
// a pull replaces the file. The caller holds mu.
func (c *catalog) lookUp(ref string) (id, name string, err error) {
	id, name, err = c.index.find(ref)
	if _, ok := c.configs[id]; err == nil && !ok {
		return "", "", fault.NotFound("No such image: %s: %v", ref, c.unreadable.get(c.configPath(id)))
	}
	return id, name, err
}

// get finds an image as lookUp does.
func (c *catalog) get(ref string) (Image, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	id, name, err := c.lookUp(ref)
	if err != nil {
		return Image{}, err
	}
	img := c.image(id)
	img.Tagged = c.index.Tagged[name]
	return img, nil
}

// find returns the config of an image, and the digests that registries gave it.
func (c *catalog) find(ref string) (cfg config, digests []string, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	id, _, err := c.lookUp(ref)
	if err != nil {
		return config{}, nil, err
	}
	_, digests = c.index.names(id)
	return c.configs[id], digests, nil
}

// list returns all images, newest first.
func (c *catalog) list() []Image {
	c.mu.Lock()
	defer c.mu.Unlock()
	images := make([]Image, 0, len(c.index.Images))
	for _, id := range slices.Sorted(maps.Keys(c.index.Images)) {
		if _, ok := c.configs[id]; ok {
			images = append(images, c.image(id))
		}
	}
	slices.SortStableFunc(images, func(a, b Image) int { return b.Created.Compare(a.Created) })
	return images
}

// image returns the image with an ID that is in the index. The caller holds mu.
func (c *catalog) image(id string) Image {
	cfg := c.configs[id]
	tags, digests := c.index.names(id)
	sizes := c.layers.sizes(cfg.layerIDs())
	var size int64
	for _, n := range sizes {
		size += n
	}
	return Image{
		ID:          id,
		Parent:      c.index.parent(id),
		RepoTags:    familiars(tags),
		RepoDigests: familiars(digests),
		Created:     cfg.parsed.Created.Time,
		UserTagged:  slices.ContainsFunc(tags, func(tag string) bool { return !slices.Contains(c.index.Supplied, tag) }),
		Size:        size,
		LayerSizes:  sizes,
		Config:      *cfg.parsed.DeepCopy(),
	}
}

// stacks returns the layers of each image, lowest first.
func (c *catalog) stacks() (stacks [][]string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for id := range c.index.Images {
		stacks = append(stacks, c.configs[id].layerIDs())
	}
	return stacks
}

// hold finds images and holds their layers, until the caller releases them. It
// returns each image once, with the tags among refs.
func (c *catalog) hold(refs ...string) ([]namedImage, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	var images []namedImage
	for _, ref := range refs {
		id, name, err := c.lookUp(ref)
		if err != nil {
			return nil, err
		}
		i := slices.IndexFunc(images, func(img namedImage) bool { return img.id == id })
		if i < 0 {
			i = len(images)
			images = append(images, namedImage{config: c.configs[id]})
		}
		if _, isTag := c.index.Tags[name]; isTag && !slices.Contains(images[i].tags, name) {
			images[i].tags = append(images[i].tags, name)
		}
	}
	c.layers.hold(layersOf(images))
	return images, nil
}

// update replaces the index, on disk and then in memory. The caller holds edit,
// and so can read c.index without mu.
func (c *catalog) update(next index) error {
	data, err := next.encode()
	if err != nil {
		return err
	}
	if c.unreadable.get(c.path(indexName)) != nil {
		aside, err := setAside(c.path(indexName))
		if err != nil {
			return err
		}
		c.log.Warn("replacing the unreadable image index; the last change of names may be lost", "damaged_file", aside)
		c.unreadable.remove(c.path(indexName))
	}
	if err := atomicfile.LinkOld(c.path(indexName), c.path(oldIndexName)); err != nil {
		return err
	}
	if err := atomicfile.WriteDurably(c.path(indexName), data, fileMode); err != nil {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.index, c.unsaved = next, false
	return nil
}

// shrink replaces the index with one that has fewer images or names. If even the reserve makes no room for that,
// because a snapshot holds it or another program is faster, only the index in memory changes. Open drops
// the images whose configs are gone. The caller holds edit, and later calls catchUp.
func (c *catalog) shrink(next index) error {
	err := c.update(next)
	if diskspace.IsFull(err) {
		c.reserve.drop()
		err = c.update(next)
	}
	if !diskspace.IsFull(err) {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.index, c.unsaved = next, true
	return nil
}

// catchUp writes what a full disk had no room for.
func (c *catalog) catchUp() {
	c.edit.Lock()
	defer c.edit.Unlock()
	if c.unsaved {
		if err := c.update(c.index); err != nil {
			c.log.Warn("cannot write the image index; removed tags may return after a restart", "err", err)
		}
	}
	c.reserve.keep()
}

// tag adds the name target to the image ref.
func (c *catalog) tag(ref, target string) error {
	name, err := parseTag(target)
	if err != nil {
		return err
	}
	c.edit.Lock()
	defer c.edit.Unlock()
	id, _, err := c.index.find(ref)
	if err != nil {
		return err
	}
	tags := []string{name.String()}
	return c.update(c.index.add(id, tags, nil).stamp(tags, time.Now()).withSupplied(tags, false))
}

// add adds the images and their names, all or none. The caller holds their
// layers.
func (c *catalog) add(images []namedImage) error {
	if err := c.layers.sync(); err != nil {
		return err
	}
	for _, img := range images {
		c.layers.observer.claim(img.id)
	}
	c.edit.Lock()
	defer c.edit.Unlock()
	err := c.addConfigs(images)
	if err == nil {
		x := c.index
		for _, img := range images {
			x = x.add(img.id, img.tags, img.digests).withParent(img.id, img.parent).stamp(img.tags, time.Now())
			x = x.withSupplied(img.tags, true)
		}
		err = c.update(x)
	}
	if err != nil {
		for _, img := range images {
			if !c.index.Images[img.id] {
				c.forget(img.id)
			}
		}
	}
	return err
}

// addConfigs stores the configs of new images. They are in memory before the
// index names the images, because readers then expect them.
func (c *catalog) addConfigs(images []namedImage) error {
	for _, img := range images {
		if _, exists := c.configs[img.id]; exists {
			continue
		}
		if err := atomicfile.WriteDurably(c.configPath(img.id), img.raw, fileMode); err != nil {
			return err
		}
		c.setConfig(img.config)
	}
	return nil
}

func (c *catalog) setConfig(cfg config) {
	c.layers.hold(cfg.layerIDs())
	c.unreadable.remove(c.configPath(cfg.id))
	c.mu.Lock()
	defer c.mu.Unlock()
	c.configs[cfg.id] = cfg
}

// forget deletes the config of an image that is not in the index, if there is
// one, and releases the layers. The caller holds edit.
func (c *catalog) forget(id string) {
	c.mu.Lock()
	cfg := c.configs[id]
	delete(c.configs, id)
	c.mu.Unlock()
	c.layers.release(cfg.layerIDs())
	c.unreadable.remove(c.configPath(id))
	if err := os.Remove(c.configPath(id)); err != nil && !errors.Is(err, os.ErrNotExist) {
		c.log.Warn("cannot delete an image's config; the next start retries", "image", id, "err", err)
	}
}

// remove removes a name or an image; see index.remove for the rules. users
// returns the containers that use an image. remove works on a full disk.
func (c *catalog) remove(ref string, force bool, users func(imageID string) []user) (untagged, deleted []string, err error) {
	c.edit.Lock()
	defer c.edit.Unlock()
	if err := c.unreadable.get(c.path(indexName)); err != nil { // an image may only seem to have no name
		return nil, nil, err
	}
	id, _, err := c.index.find(ref)
	if err != nil {
		return nil, nil, err
	}
	next, untagged, deleted, err := c.index.remove(ref, force, users(id))
	if err != nil {
		return nil, nil, err
	}
	if err := c.shrink(next); err != nil {
		return nil, nil, err
	}
	for _, id := range deleted {
		c.forget(id)
	}
	c.sweepManifests()
	return untagged, deleted, nil
}

// restoreIndex reads the index. If it is damaged or missing, it is rebuilt from
// its previous version and from the configs that exist. A damaged file is
// renamed and kept. An unreadable one stays until the index changes.
func (c *catalog) restoreIndex() (err error) {
	c.index, err = readIndex(c.path(indexName))
	if !isDamage(err) && !unreadable.Is(err) {
		return err
	}
	damage := err
	configs, err := os.ReadDir(c.path("configs"))
	if err != nil {
		return err
	}
	before, err := readIndex(c.path(oldIndexName))
	if isDamage(err) || unreadable.Is(err) {
		before = newIndex() // the names are lost
	} else if err != nil {
		return err
	}
	for _, f := range configs {
		if id := "sha256:" + f.Name(); isID(id) {
			before = before.add(id, nil, nil)
		}
	}
	if unreadable.Is(damage) {
		c.unreadable.add(c.path(indexName), damage)
		c.index = before
		return nil
	}
	aside, err := setAside(c.path(indexName))
	if err != nil {
		return err
	}
	if aside != "" || len(before.Images) > 0 { // otherwise the store is new
		c.log.Error("image index is damaged and was rebuilt; the last change of names may be lost",
			"images", len(before.Images), "names", len(before.Tags), "damaged_file", aside, "err", damage)
	}
	return c.update(before)
}

func readIndex(path string) (index, error) {
	data, err := os.ReadFile(path)
	if err != nil {
		return index{}, fmt.Errorf("reading %s: %w", filepath.Base(path), err)
	}
	return decodeIndex(data)
}

// restoreImages reads the configs of the images in the index, and deletes
// others. An image without its config or one of its layers is unusable: it is
// dropped from the index, and its config is kept.
func (c *catalog) restoreImages() error {
	whole := c.index
	for id := range c.index.Images {
		cfg, err := c.readConfig(id)
		if unreadable.Is(err) {
			c.unreadable.add(c.configPath(id), err)
			continue
		}
		if isDamage(err) {
			aside, asideErr := setAside(c.configPath(id))
			if asideErr != nil {
				return asideErr
			}
			tags, digests := whole.names(id)
			c.log.Error("image is damaged; pull or load it again", "image", id, "names", append(tags, digests...), "damaged_file", aside, "err", err)
			whole = whole.drop(id)
			continue
		}
		if err != nil {
			return fmt.Errorf("reading image %s: %w", id, err)
		}
		c.setConfig(cfg)
	}
	if c.unreadable.get(c.path(indexName)) != nil {
		c.index = whole
	} else if len(whole.Images) < len(c.index.Images) {
		if err := c.shrink(whole); err != nil {
			return err
		}
	}
	return c.sweepConfigs()
}

// readConfig reads the config of an image, whose layers must exist.
func (c *catalog) readConfig(id string) (config, error) {
	raw, err := os.ReadFile(c.configPath(id))
	if err != nil {
		return config{}, err
	}
	cfg, err := parseConfig(raw, id)
	if err != nil {
		return config{}, &damageError{err}
	}
	for _, l := range cfg.layerIDs() {
		if !c.layers.has(l) {
			return config{}, &damageError{fmt.Errorf("layer %s is missing", l)}
		}
	}
	return cfg, nil
}

// sweepConfigs deletes configs that belong to no image, except damaged ones
// that were kept.
func (c *catalog) sweepConfigs() error {
	files, err := os.ReadDir(c.path("configs"))
	if err != nil {
		return err
	}
	for _, f := range files {
		if c.index.Images["sha256:"+f.Name()] || strings.HasSuffix(f.Name(), damagedSuffix) {
			continue
		}
		if err := fstree.Remove(c.path("configs", f.Name())); err != nil {
			return err
		}
	}
	return nil
}
