#include <math.h>
#include <stdio.h>
#include <string.h>

#include "kernels/num/log.h"
#include "training/hw/plot_panel.h"

double gm_plot_log10(double value)
{
    return value > 0 ? (double)gm_f32_log((float)value) * 0.43429448190325182 : -30.0;
}

double gm_plot_x(const struct gm_plot_scale *scale, double value)
{
    double share = (gm_plot_log10(value) - scale->x_low) / (scale->x_high - scale->x_low);
    return scale->area.left + share * (scale->area.right - scale->area.left);
}

double gm_plot_y(const struct gm_plot_scale *scale, double value)
{
    double share = (gm_plot_log10(value) - scale->y_low) / (scale->y_high - scale->y_low);
    return scale->area.bottom - share * (scale->area.bottom - scale->area.top);
}

/* ---- room ---- */

void gm_plot_room_take(struct gm_plot_room *room, struct gm_plot_box box)
{
    if (room->count < GM_PLOT_OBSTACLES_MAX)
        room->taken[room->count++] = box;
}

void gm_plot_room_take_line(struct gm_plot_room *room, double x0, double y0, double x1, double y1)
{
    enum { STEP = 6 };
    double length = sqrt((x1 - x0) * (x1 - x0) + (y1 - y0) * (y1 - y0));
    int steps = (int)(length / STEP) + 1;
    for (int i = 0; i <= steps; i++) {
        double x = x0 + (x1 - x0) * i / steps, y = y0 + (y1 - y0) * i / steps;
        gm_plot_room_take(room, (struct gm_plot_box){x - 2, y - 2, x + 2, y + 2, true});
    }
}

static bool is_free(const struct gm_plot_room *room, const struct gm_plot_box *box)
{
    if (box->left < room->area.left || box->right > room->area.right || box->top < room->area.top ||
        box->bottom > room->area.bottom)
        return false;
    for (uint32_t i = 0; i < room->count; i++) {
        const struct gm_plot_box *at = &room->taken[i];
        if (box->left < at->right && at->left < box->right && box->top < at->bottom &&
            at->top < box->bottom)
            return false;
    }
    return true;
}

/* Takes the box, if it is free. */
static bool plot_room_try(struct gm_plot_room *room, struct gm_plot_box box)
{
    if (!is_free(room, &box))
        return false;
    gm_plot_room_take(room, box);
    return true;
}

/* Whether the line between a point and its label crosses no text and no other point. */
static bool is_way_free(const struct gm_plot_room *room, double x, double y,
                        const struct gm_plot_box *box)
{
    double dx = fmin(fmax(x, box->left), box->right) - x;
    double dy = fmin(fmax(y, box->top), box->bottom) - y;
    double length = sqrt(dx * dx + dy * dy);
    for (double at = 10; at < length - 1; at += 3) {
        double px = x + dx * at / length, py = y + dy * at / length;
        for (uint32_t i = 0; i < room->count; i++) {
            const struct gm_plot_box *other = &room->taken[i];
            if (!other->line && px > other->left - 1 && px < other->right + 1 &&
                py > other->top - 1 && py < other->bottom + 1)
                return false;
        }
    }
    return true;
}

/* Rings of sixteen directions around the point, the nearest ring first, right of it first. */
static bool ring_find(struct gm_plot_room *room, const double at[2], const double size[2],
                      bool any_way, struct gm_plot_box *out)
{
    static const double directions[][2] = {
        {1, 0},        {0.92, 0.38},   {0.92, -0.38}, {0.71, 0.71},   {0.71, -0.71}, {-1, 0},
        {-0.92, 0.38}, {-0.92, -0.38}, {0.38, 0.92},  {0.38, -0.92},  {-0.71, 0.71}, {-0.71, -0.71},
        {0, 1},        {0, -1},        {-0.38, 0.92}, {-0.38, -0.92},
    };
    for (double radius = 9; radius < 320; radius += 7) {
        for (size_t i = 0; i < sizeof directions / sizeof *directions; i++) {
            double dx = directions[i][0], dy = directions[i][1];
            double cx = at[0] + dx * radius, cy = at[1] + dy * radius;
            double left = dx > 0.3 ? cx : dx < -0.3 ? cx - size[0] : cx - size[0] / 2;
            struct gm_plot_box box = {left, cy - size[1] / 2, left + size[0], cy + size[1] / 2,
                                      false};
            if ((!any_way && !is_way_free(room, at[0], at[1], &box)) || !plot_room_try(room, box))
                continue;
            *out = box;
            return true;
        }
    }
    return false;
}

bool gm_plot_room_find(struct gm_plot_room *room, double x, double y, double width, double height,
                       struct gm_plot_box *out)
{
    const double at[2] = {x, y}, size[2] = {width, height};
    return ring_find(room, at, size, false, out) || ring_find(room, at, size, true, out);
}

/* ---- text ---- */

void gm_plot_put(struct gm_buf *out, const char *format, ...)
{
    char text[512];
    va_list args;
    va_start(args, format);
    int length = vsnprintf(text, sizeof text, format, args);
    va_end(args);
    if (length > 0)
        gm_buf_append(out, text, (size_t)length < sizeof text ? (size_t)length : sizeof text - 1);
}

void gm_plot_put_text(struct gm_buf *out, const char *text)
{
    for (const char *c = text; *c != '\0'; c++) {
        switch (*c) {
        case '&':
            gm_buf_append(out, "&amp;", 5);
            break;
        case '<':
            gm_buf_append(out, "&lt;", 4);
            break;
        case '>':
            gm_buf_append(out, "&gt;", 4);
            break;
        default:
            gm_buf_append(out, c, 1);
        }
    }
}
