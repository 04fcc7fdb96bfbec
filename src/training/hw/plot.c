#include "training/hw/plot.h"

#include <inttypes.h>
#include <math.h>
#include <stdio.h>
#include <string.h>

#include "foundations/base/mem.h"
#include "training/hw/bench/bench.h"
#include "training/hw/plot_panel.h"

enum {
    WIDTH = 960,
    PANEL_HEIGHT = 560,
    MARGIN_LEFT = 124,
    MARGIN_RIGHT = 120,
    MARGIN_TOP = 84,
    MARGIN_BOTTOM = 64,
    LABEL_SIZE = 12,  /* of a point's name, in pixels */
    LABEL_LINES = 34, /* of a roof's name and rate */
};

#define FONT "font-family=\"DejaVu Sans, Verdana, sans-serif\""

/* One point: a figure with operations and bytes. */
struct point {
    const struct gm_figure *figure;
    double intensity, rate;
    double x, y;
};

struct panel {
    const struct gm_report_device *device;
    uint32_t count;
    struct point points[GM_REPORT_FIGURES_MAX];
    double bytes_per_s;                   /* 0: not measured */
    double flops_per_s[GM_PROFILE_COUNT]; /* 0: no product in this profile */
    struct gm_plot_scale scale;
    struct gm_plot_room room;
};

static const char *const PROFILE_COLOURS[GM_PROFILE_COUNT] = {"#1f5fa8", "#b8500f"};

/* ---- what is drawn ---- */

/* Of products the squares alone: the layers of a model lie too close together to be told apart. */
static bool drawable(const struct gm_figure *figure)
{
    return figure->flops > 0 && figure->bytes > 0 && figure->profile < GM_PROFILE_COUNT &&
           (figure->kind != GM_FIGURE_MATMUL || strchr(figure->name, '(') == NULL);
}

static void panel_fill(struct panel *panel, const struct gm_report_device *device)
{
    const struct gm_figure *copy = gm_bench_best(&device->figures, GM_FIGURE_COPY, GM_PROFILE_END);
    memset(panel, 0, sizeof *panel);
    panel->device = device;
    panel->bytes_per_s = copy != NULL ? gm_figure_spread(copy).median : 0;
    for (int p = 0; p < GM_PROFILE_COUNT; p++) {
        const struct gm_figure *best =
            gm_bench_best(&device->figures, GM_FIGURE_MATMUL, (enum gm_profile)p);
        panel->flops_per_s[p] = best != NULL ? gm_figure_spread(best).median : 0;
    }
    for (uint32_t i = 0; i < device->figures.count; i++) {
        const struct gm_figure *figure = &device->figures.list[i];
        if (!drawable(figure))
            continue;
        panel->points[panel->count++] =
            (struct point){.figure = figure,
                           .intensity = (double)figure->flops / (double)figure->bytes,
                           .rate = gm_figure_flops_per_s(figure)};
    }
}

static double most(const struct panel *panel)
{
    double rate = 0;
    for (int p = 0; p < GM_PROFILE_COUNT; p++)
        rate = fmax(rate, panel->flops_per_s[p]);
    for (uint32_t i = 0; i < panel->count; i++)
        rate = fmax(rate, panel->points[i].rate);
    return rate;
}

/* Whole tenths of a decade around all that is drawn, and the ridge well inside. */
static void scale_fit(struct panel *panel, double top)
{
    struct gm_plot_scale *scale = &panel->scale;
    double high = gm_plot_log10(most(panel));
    double x_low = 0, x_high = 1, y_low = high - 2;
    if (panel->bytes_per_s > 0)
        x_high = high - gm_plot_log10(panel->bytes_per_s) + 0.7;
    for (uint32_t i = 0; i < panel->count; i++) {
        x_low = fmin(x_low, gm_plot_log10(panel->points[i].intensity));
        x_high = fmax(x_high, gm_plot_log10(panel->points[i].intensity));
        y_low = fmin(y_low, gm_plot_log10(panel->points[i].rate));
    }
    scale->x_low = floor(x_low * 10 - 4) / 10;
    scale->x_high = ceil(x_high * 10 + 4) / 10;
    scale->y_low = floor(y_low * 10 - 4) / 10;
    scale->y_high = ceil(high * 10 + 3) / 10;
    scale->area = (struct gm_plot_box){MARGIN_LEFT, top + MARGIN_TOP, WIDTH - MARGIN_RIGHT,
                                       top + PANEL_HEIGHT - MARGIN_BOTTOM, false};
    panel->room.area = scale->area;
    for (uint32_t i = 0; i < panel->count; i++) {
        struct point *point = &panel->points[i];
        point->x = gm_plot_x(scale, point->intensity);
        point->y = gm_plot_y(scale, point->rate);
        gm_plot_room_take(&panel->room, (struct gm_plot_box){point->x - 6, point->y - 6,
                                                             point->x + 6, point->y + 6, false});
    }
}

/* ---- axes ---- */

/* "10 GFLOP/s": ticks are whole multiples of decades. */
static char *tick_text(char out[GM_FIGURE_TEXT_SIZE], double value)
{
    static const char *const scales[] = {"", "k", "M", "G", "T", "P", "E"};
    size_t step = 0;
    for (; value > 999 && step + 1 < sizeof scales / sizeof *scales; step++)
        value /= 1000;
    (void)snprintf(out, GM_FIGURE_TEXT_SIZE, "%.4g %sFLOP/s", value, scales[step]);
    return out;
}

static void tick_put(struct gm_buf *out, const struct gm_plot_scale *scale, bool vertical,
                     double value, bool labelled)
{
    const struct gm_plot_box *area = &scale->area;
    char text[GM_FIGURE_TEXT_SIZE];
    double at = vertical ? gm_plot_y(scale, value) : gm_plot_x(scale, value);
    const char *colour = labelled ? "#c9ced6" : "#eceff3";
    if (vertical ? at < area->top - 0.5 || at > area->bottom + 0.5
                 : at < area->left - 0.5 || at > area->right + 0.5)
        return;
    if (vertical)
        gm_plot_put(out, "<path d=\"M%.1f %.1fH%.1f\" stroke=\"%s\"/>\n", area->left, at,
                    area->right, colour);
    else
        gm_plot_put(out, "<path d=\"M%.1f %.1fV%.1f\" stroke=\"%s\"/>\n", at, area->top,
                    area->bottom, colour);
    if (!labelled)
        return;
    if (vertical)
        gm_plot_put(out, "<text x=\"%.1f\" y=\"%.1f\" text-anchor=\"end\">%s</text>\n",
                    area->left - 8, at + 4, tick_text(text, value));
    else
        gm_plot_put(out, "<text x=\"%.1f\" y=\"%.1f\" text-anchor=\"middle\">%.6g</text>\n", at,
                    area->bottom + 18, value);
}

/* Decades with their value, and 2 to 9 times them without: with the value where an axis has but one
   decade. */
static void ticks_put(struct gm_buf *out, const struct gm_plot_scale *scale, bool vertical)
{
    double low = vertical ? scale->y_low : scale->x_low;
    double high = vertical ? scale->y_high : scale->x_high;
    double decade = 1;
    for (double at = 0; at > floor(low); at--)
        decade /= 10;
    for (double at = 0; at < floor(low); at++)
        decade *= 10;
    for (double at = floor(low); at <= high; at++, decade *= 10) {
        for (int i = 2; i < 10; i++)
            tick_put(out, scale, vertical, decade * i, high - low < 2 && (i == 2 || i == 5));
        tick_put(out, scale, vertical, decade, true);
    }
}

static void axes_put(struct gm_buf *out, const struct gm_plot_scale *scale)
{
    const struct gm_plot_box *area = &scale->area;
    gm_plot_put(out, "<g " FONT " font-size=\"12\" fill=\"#333a45\">\n");
    ticks_put(out, scale, false);
    ticks_put(out, scale, true);
    gm_plot_put(out, "<path d=\"M%.1f %.1fV%.1fH%.1f\" fill=\"none\" stroke=\"#333a45\"/>\n",
                area->left, area->top, area->bottom, area->right);
    gm_plot_put(out,
                "<text x=\"%.1f\" y=\"%.1f\" text-anchor=\"middle\" font-size=\"13\">operations "
                "per byte moved (FLOP/B)</text>\n",
                (area->left + area->right) / 2, area->bottom + 44);
    gm_plot_put(out,
                "<text transform=\"translate(%.1f %.1f) rotate(-90)\" text-anchor=\"middle\" "
                "font-size=\"13\">operations per second</text>\n</g>\n",
                area->left - 104, (area->top + area->bottom) / 2);
}

/* ---- roofs ---- */

/* Up to the first roof, and no further than the area's edges. */
static void slope_put(struct gm_buf *out, struct panel *panel, double roof)
{
    const struct gm_plot_scale *scale = &panel->scale;
    const struct gm_plot_box *area = &scale->area;
    char text[GM_FIGURE_TEXT_SIZE];
    double x1 = gm_plot_x(scale, roof / panel->bytes_per_s), y1 = gm_plot_y(scale, roof);
    double per_decade_x = (area->right - area->left) / (scale->x_high - scale->x_low);
    double per_decade_y = (area->bottom - area->top) / (scale->y_high - scale->y_low);
    double slope = per_decade_y / per_decade_x; /* upwards, in pixels */
    double x0 = x1 - (area->bottom - y1) / slope;
    x0 = fmax(x0, area->left);
    double y0 = y1 + (x1 - x0) * slope;
    double length = sqrt(1 + slope * slope);
    gm_plot_put(out, "<path d=\"M%.1f %.1fL%.1f %.1f\" stroke=\"#4a5361\" stroke-width=\"1.8\"/>\n",
                x0, y0, x1, y1);
    gm_plot_room_take_line(&panel->room, x0, y0, x1, y1);
    /* Above the line, beside its middle. */
    double cx = x0 + (x1 - x0) * 0.45, cy = y0 + (y1 - y0) * 0.45;
    gm_plot_put(out,
                "<text transform=\"matrix(%.4f %.4f %.4f %.4f %.1f %.1f)\" text-anchor=\"middle\" "
                "y=\"-8\" fill=\"#4a5361\">copy, %s</text>\n",
                1 / length, -slope / length, slope / length, 1 / length, cx, cy,
                gm_figure_text(text, GM_FIGURE_COPY, panel->bytes_per_s));
    gm_plot_room_take_line(&panel->room, cx - 60 / length - 12 * slope / length,
                           cy + 60 * slope / length - 12 / length,
                           cx + 60 / length - 12 * slope / length,
                           cy - 60 * slope / length - 12 / length);
}

/* Named beside its right end, where no point can be. */
static void roof_put(struct gm_buf *out, struct panel *panel, enum gm_profile profile,
                     double label_y)
{
    const struct gm_plot_scale *scale = &panel->scale;
    const struct gm_plot_box *area = &scale->area;
    const char *colour = PROFILE_COLOURS[profile];
    double roof = panel->flops_per_s[profile], y = gm_plot_y(scale, roof), x0 = area->left;
    char text[GM_FIGURE_TEXT_SIZE];
    if (panel->bytes_per_s > 0)
        x0 = fmax(x0, gm_plot_x(scale, roof / panel->bytes_per_s));
    gm_plot_put(out, "<path d=\"M%.1f %.1fH%.1f\" stroke=\"%s\" stroke-width=\"1.8\"/>\n", x0, y,
                area->right, colour);
    gm_plot_room_take_line(&panel->room, x0, y, area->right, y);
    gm_plot_put(out,
                "<text x=\"%.1f\" y=\"%.1f\" fill=\"%s\">%s</text>\n"
                "<text x=\"%.1f\" y=\"%.1f\" fill=\"%s\">%s</text>\n",
                area->right + 8, label_y - 3, colour, gm_profile_name(profile), area->right + 8,
                label_y + 12, colour, gm_figure_text(text, GM_FIGURE_MATMUL, roof));
}

static void roofs_put(struct gm_buf *out, struct panel *panel)
{
    double top = 0;
    gm_plot_put(out, "<g " FONT " font-size=\"12\">\n");
    for (int p = 0; p < GM_PROFILE_COUNT; p++)
        top = fmax(top, panel->flops_per_s[p]);
    if (panel->bytes_per_s > 0 && top > 0)
        slope_put(out, panel, top);
    /* The names of two roofs keep apart: the higher one's goes up, the other one's down. */
    for (int p = 0; p < GM_PROFILE_COUNT; p++) {
        double y = gm_plot_y(&panel->scale, panel->flops_per_s[p]);
        double other = panel->flops_per_s[GM_PROFILE_COUNT - 1 - p];
        double apart = LABEL_LINES - fabs(gm_plot_y(&panel->scale, other) - y);
        if (other > 0 && apart > 0)
            y += panel->flops_per_s[p] >= other ? -apart / 2 : apart / 2;
        if (panel->flops_per_s[p] > 0)
            roof_put(out, panel, (enum gm_profile)p, y);
    }
    gm_plot_put(out, "</g>\n");
}

/* ---- points ---- */

/* "512 x 512 x 512" is a square of 512. */
static void name_of(char out[GM_PLOT_NAME_SIZE], const struct gm_figure *figure)
{
    if (figure->kind == GM_FIGURE_MATMUL)
        (void)snprintf(out, GM_PLOT_NAME_SIZE, "matmul %.*s", (int)strcspn(figure->name, " "),
                       figure->name);
    else
        (void)snprintf(out, GM_PLOT_NAME_SIZE, "%s", figure->name);
}

static void mark_put(struct gm_buf *out, const struct point *point)
{
    const char *colour = PROFILE_COLOURS[point->figure->profile];
    double x = point->x, y = point->y;
    if (point->figure->kind == GM_FIGURE_MATMUL)
        gm_plot_put(out, "<circle cx=\"%.1f\" cy=\"%.1f\" r=\"4\" fill=\"%s\"/>\n", x, y, colour);
    else if (point->figure->kind == GM_FIGURE_STREAM)
        gm_plot_put(out, "<path d=\"M%.1f %.1fl5 9h-10z\" fill=\"%s\"/>\n", x, y - 5, colour);
    else
        gm_plot_put(out, "<rect x=\"%.1f\" y=\"%.1f\" width=\"8\" height=\"8\" fill=\"%s\"/>\n",
                    x - 4, y - 4, colour);
}

static void label_put(struct gm_buf *out, struct panel *panel, const struct point *point)
{
    char name[GM_PLOT_NAME_SIZE];
    struct gm_plot_box box;
    name_of(name, point->figure);
    double width = 6.9 * (double)strlen(name) + 4;
    if (!gm_plot_room_find(&panel->room, point->x, point->y, width, LABEL_SIZE + 3, &box))
        return;
    double near_x = fmin(fmax(point->x, box.left), box.right);
    double near_y = fmin(fmax(point->y, box.top), box.bottom);
    double away = fabs(near_x - point->x) + fabs(near_y - point->y);
    if (away > 14)
        gm_plot_put(out, "<path d=\"M%.1f %.1fL%.1f %.1f\" stroke=\"#9aa3af\"/>\n", point->x,
                    point->y, near_x, near_y);
    gm_plot_put(out, "<text x=\"%.1f\" y=\"%.1f\" fill=\"%s\">", box.left + 2, box.bottom - 4,
                PROFILE_COLOURS[point->figure->profile]);
    gm_plot_put_text(out, name);
    gm_plot_put(out, "</text>\n");
}

static void points_put(struct gm_buf *out, struct panel *panel)
{
    gm_plot_put(out, "<g " FONT " font-size=\"%d\">\n", LABEL_SIZE);
    for (uint32_t i = 0; i < panel->count; i++)
        label_put(out, panel, &panel->points[i]);
    for (uint32_t i = 0; i < panel->count; i++)
        mark_put(out, &panel->points[i]);
    gm_plot_put(out, "</g>\n");
}

/* ---- all ---- */

static void head_put(struct gm_buf *out, const struct gm_report_device *device, double top)
{
    const double y = top + 58;
    gm_plot_put(out, "<text " FONT " font-size=\"17\" x=\"%d\" y=\"%.1f\" fill=\"#1b212b\">",
                MARGIN_LEFT, top + 34);
    gm_plot_put_text(out, device->label);
    gm_plot_put(out, ": ");
    gm_plot_put_text(out, device->info.name);
    gm_plot_put(out, "</text>\n<g " FONT " font-size=\"12\" fill=\"#4a5361\">\n");
    gm_plot_put(out,
                "<circle cx=\"%d\" cy=\"%.1f\" r=\"4\"/>\n"
                "<text x=\"%d\" y=\"%.1f\">matmuls</text>\n",
                MARGIN_LEFT + 5, y - 4, MARGIN_LEFT + 15, y);
    gm_plot_put(out,
                "<path d=\"M%d %.1fl5 9h-10z\"/>\n"
                "<text x=\"%d\" y=\"%.1f\">memory-bound kernels</text>\n",
                MARGIN_LEFT + 94, y - 9, MARGIN_LEFT + 104, y);
    gm_plot_put(out,
                "<rect x=\"%d\" y=\"%.1f\" width=\"8\" height=\"8\"/>\n<text x=\"%d\" "
                "y=\"%.1f\">training steps (bytes: what their operations read and "
                "write)</text>\n</g>\n",
                MARGIN_LEFT + 308, y - 8, MARGIN_LEFT + 322, y);
}

static bool has_points(const struct gm_report_device *device)
{
    for (uint32_t i = 0; i < device->figures.count; i++) {
        if (drawable(&device->figures.list[i]))
            return true;
    }
    return false;
}

static void panel_put(struct gm_buf *out, struct panel *panel,
                      const struct gm_report_device *device, double top)
{
    panel_fill(panel, device);
    scale_fit(panel, top);
    head_put(out, device, top);
    axes_put(out, &panel->scale);
    roofs_put(out, panel);
    points_put(out, panel);
}

enum gm_status gm_plot_roofline(const struct gm_report *report, struct gm_buf *out,
                                struct gm_error *err)
{
    uint32_t count = 0, drawn = 0;
    for (uint32_t i = 0; i < report->device_count; i++)
        count += has_points(&report->devices[i]);
    if (count == 0)
        return gm_error_set(err, GM_NOT_FOUND, "the report has no measurement for a roofline");
    struct panel *panel = gm_mem_new(1, sizeof *panel);
    if (panel == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "no memory for a drawing");
    gm_plot_put(out,
                "<svg xmlns=\"http://www.w3.org/2000/svg\" width=\"%d\" height=\"%" PRIu32
                "\" viewBox=\"0 0 %d %" PRIu32 "\">\n<title>Roofline</title>\n"
                "<rect width=\"100%%\" height=\"100%%\" fill=\"#ffffff\"/>\n",
                WIDTH, count * PANEL_HEIGHT, WIDTH, count * PANEL_HEIGHT);
    for (uint32_t i = 0; i < report->device_count; i++) {
        if (has_points(&report->devices[i]))
            panel_put(out, panel, &report->devices[i], (double)drawn++ * PANEL_HEIGHT);
    }
    gm_plot_put(out, "</svg>\n");
    gm_mem_free(panel);
    return out->status == GM_OK ? GM_OK
                                : gm_error_set(err, out->status, "the drawing does not fit");
}
