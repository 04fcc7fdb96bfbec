/* Inside the plot: one device's panel, its scales, and where labels find room. */
#ifndef GM_HW_PLOT_PANEL_H
#define GM_HW_PLOT_PANEL_H

#include "training/hw/report.h"

enum { GM_PLOT_OBSTACLES_MAX = 1024, GM_PLOT_NAME_SIZE = 64 };

struct gm_plot_box {
    double left, top, right, bottom;
    bool line; /* part of a line: no label lies on it, but the line from a label to its point may */
};

/* Logarithmic scales: the decades of both axes and the pixels that they take. */
struct gm_plot_scale {
    double x_low, x_high, y_low, y_high; /* as logarithms to base 10 */
    struct gm_plot_box area;
};

/* What labels must keep off. */
struct gm_plot_room {
    struct gm_plot_box area;
    uint32_t count;
    struct gm_plot_box taken[GM_PLOT_OBSTACLES_MAX];
};

double gm_plot_log10(double value);
double gm_plot_x(const struct gm_plot_scale *scale, double value);
double gm_plot_y(const struct gm_plot_scale *scale, double value);

void gm_plot_room_take(struct gm_plot_room *room, struct gm_plot_box box);
/* Along a line, so that no label lies across it. */
void gm_plot_room_take_line(struct gm_plot_room *room, double x0, double y0, double x1, double y1);
/* The free place for a text of this size that is nearest to a point, with a free way between the
 * two; takes it. False: none. */
bool gm_plot_room_find(struct gm_plot_room *room, double x, double y, double width, double height,
                       struct gm_plot_box *out);

/* Formatted text, appended. */
void gm_plot_put(struct gm_buf *out, const char *format, ...) GM_PRINTF(2, 3);
/* With what XML wants escaped. */
void gm_plot_put_text(struct gm_buf *out, const char *text);

#endif
