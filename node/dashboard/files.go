package dashboard

import (
	"bytes"
	"crypto/sha256"
	"embed"
	"fmt"
	"html/template"
	"net/http"
	"strconv"
	"strings"
)

//go:embed assets pages
var embedded embed.FS

// files has the templates and assets. It never changes once it is loaded.
type files struct {
	templates *template.Template
	assets    map[string]content // by link
	frame     frame              // without a title and a time
}

// loadFiles reads the embedded files. The link to an asset has a part of its digest, so browsers may cache
// the asset for ever.
func loadFiles(version string) *files {
	assets := map[string]content{}
	addAsset := func(media string, names ...string) (link string) {
		var body []byte
		for _, name := range names {
			part, _ := embedded.ReadFile("assets/" + name) // can't fail for an embedded file
			body = append(body, part...)
		}
		digest := sha256.Sum256(body)
		stem, extension, _ := strings.Cut(names[0], ".")
		link = fmt.Sprintf("assets/%s.%x.%s", stem, digest[:6], extension)
		assets[link] = content{status: http.StatusOK, media: media, body: body}
		return link
	}
	shared := frame{
		Version: version,
		Style:   addAsset("text/css; charset=utf-8", "style.css"),
		Script:  addAsset("text/javascript; charset=utf-8", "live.js", "chart.js"),
		Icon:    addAsset("image/svg+xml", "icon.svg"),
	}
	templates := template.Must(template.New("").Funcs(templateFuncs()).ParseFS(embedded, "pages/*.html"))
	return &files{templates: templates, assets: assets, frame: shared}
}

// render executes a template.
func (f *files) render(name string, data any) (content, error) {
	var b bytes.Buffer
	err := f.templates.ExecuteTemplate(&b, name, data)
	return content{status: http.StatusOK, media: "text/html; charset=utf-8", body: b.Bytes()}, err
}

// content is a page or an asset.
type content struct {
	status int
	media  string
	body   []byte
}

func (c *content) send(w http.ResponseWriter) {
	w.Header().Set("Content-Type", c.media)
	w.Header().Set("Content-Length", strconv.Itoa(len(c.body)))
	w.WriteHeader(c.status)
	_, _ = w.Write(c.body) // fails only if the reader is gone or too slow
}
