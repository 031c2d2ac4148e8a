package dashboard

import (
	"bytes"
	"crypto/sha256"
	"embed"
	"fmt"
	"html/template"
	"strings"
)

//go:embed assets pages
var embedded embed.FS

// files has the templates and assets. It never changes once it is loaded.
type files struct {
	templates *template.Template
	assets    map[string]content // by link
	links     map[string]string  // by the extension of the asset, without the dot
}

// loadFiles reads the embedded files. The link to an asset has a part of its digest, so browsers may cache
// the asset for ever.
func loadFiles() *files {
	mediaTypes := map[string]string{
		"style.css": "text/css; charset=utf-8",
		"live.js":   "text/javascript; charset=utf-8",
		"icon.svg":  "image/svg+xml",
	}
	assets := map[string]content{}
	links := map[string]string{}
	for name, media := range mediaTypes {
		body, _ := embedded.ReadFile("assets/" + name) // can't fail for an embedded file
		digest := sha256.Sum256(body)
		stem, extension, _ := strings.Cut(name, ".")
		link := fmt.Sprintf("assets/%s.%x.%s", stem, digest[:6], extension)
		assets[link] = newContent(media, body)
		links[extension] = link
	}
	templates := template.Must(template.New("").Funcs(templateFuncs()).ParseFS(embedded, "pages/*.html"))
	return &files{templates: templates, assets: assets, links: links}
}

// render executes a template.
func (f *files) render(name string, data any) ([]byte, error) {
	var b bytes.Buffer
	err := f.templates.ExecuteTemplate(&b, name, data)
	return b.Bytes(), err
}
