/*
 * resp_native.c - a Python module with the three inner loops of resp.py: parsing replies, converting them, and encoding commands.
 *
 * It handles only the common cases. Whatever is incomplete, unusual or malformed is left to resp.py, which defines the behaviour.
 */
#define PY_SSIZE_T_CLEAN
#include <Python.h>

enum { DEPTH_MAX = 32, DIGITS_MAX = 18, HEADER_BYTES_MAX = 32 };

/* ---- Parsing. These functions return NULL without an exception for what they leave to resp.py. ---- */

struct input {
    const char *at, *end;
};

static bool parse_number(const char *at, const char *end, long long *out)
{
    bool is_negative = at < end && *at == '-';
    long long number = 0;

    at += is_negative;
    if (at == end || end - at > DIGITS_MAX)
        return false;
    for (; at < end; at++) {
        if (*at < '0' || *at > '9')
            return false;
        number = 10 * number + (*at - '0');
    }
    *out = is_negative ? -number : number;
    return true;
}

static PyObject *parse_reply(struct input *in, int depth);

static PyObject *parse_list(struct input *in, long long count, int depth)
{
    PyObject *list = count <= (in->end - in->at) / 3 && depth < DEPTH_MAX ? PyList_New(count) : NULL;

    for (Py_ssize_t i = 0; list != NULL && i < count; i++) {
        PyObject *item = parse_reply(in, depth + 1);

        if (item == NULL)
            Py_CLEAR(list);
        else
            PyList_SET_ITEM(list, i, item);
    }
    return list;
}

/* The input stands after the first line of the reply, which begins at `line`. */
static PyObject *parse_value(struct input *in, const char *line, int depth)
{
    const char kind = line[0], *line_end = in->at - 2, *body = in->at;
    long long number;

    if (kind == '+' || kind == '-' || kind == ',')
        return PyBytes_FromStringAndSize(line + 1, line_end - line - 1);
    if (!parse_number(line + 1, line_end, &number))
        return NULL;
    if (kind == ':')
        return PyLong_FromLongLong(number);
    if (kind != '$' && kind != '*')
        return NULL;
    if (number < 0)
        Py_RETURN_NONE;
    if (kind == '*')
        return parse_list(in, number, depth);
    if (number + 2 > in->end - body)
        return NULL;
    in->at += number + 2;
    return PyBytes_FromStringAndSize(body, number);
}

static PyObject *parse_reply(struct input *in, int depth)
{
    const char *line = in->at, *line_end = memchr(line, '\r', in->end - line);
    PyObject *value, *kind, *reply;

    if (line_end == NULL || line_end == line || line_end + 1 == in->end || line_end[1] != '\n')
        return NULL;
    in->at = line_end + 2;
    if ((value = parse_value(in, line, depth)) == NULL)
        return NULL;
    kind = PyUnicode_FromOrdinal(line[0]);
    reply = kind != NULL ? PyTuple_Pack(2, kind, value) : NULL;
    Py_XDECREF(kind);
    Py_DECREF(value);
    return reply;
}

static PyObject *parse(PyObject *Py_UNUSED(module), PyObject *arguments)
{
    Py_ssize_t size, at, count;
    const char *buffer;
    PyObject *replies;

    if (!PyArg_ParseTuple(arguments, "y#nO!n", &buffer, &size, &at, &PyList_Type, &replies, &count))
        return NULL;
    while (at >= 0 && at < size && PyList_GET_SIZE(replies) < count) {
        struct input in = {buffer + at, buffer + size};
        PyObject *reply = parse_reply(&in, 0);
        bool is_added = reply != NULL && PyList_Append(replies, reply) == 0;

        Py_XDECREF(reply);
        if (!is_added)
            break;
        at = in.at - buffer;
    }
    return PyErr_Occurred() ? NULL : PyLong_FromSsize_t(at);
}

/* ---- Converting ---- */

static PyObject *plain_list(PyObject *replies, PyObject *fallback, int depth);

static PyObject *plain_reply(PyObject *reply, PyObject *fallback, int depth)
{
    if (PyTuple_Check(reply) && PyTuple_GET_SIZE(reply) == 2) {
        PyObject *name = PyTuple_GET_ITEM(reply, 0), *value = PyTuple_GET_ITEM(reply, 1);
        Py_UCS4 kind = PyUnicode_Check(name) && PyUnicode_GET_LENGTH(name) == 1 ? PyUnicode_READ_CHAR(name, 0) : 0;

        if (kind == '$' || kind == ':' || kind == '+')
            return Py_NewRef(value);
        if (kind == '*' && PyList_Check(value) && depth < DEPTH_MAX)
            return plain_list(value, fallback, depth + 1);
    }
    return PyObject_CallOneArg(fallback, reply);
}

static PyObject *plain_list(PyObject *replies, PyObject *fallback, int depth)
{
    PyObject *values = PyList_GetSlice(replies, 0, PY_SSIZE_T_MAX);

    for (Py_ssize_t i = 0; values != NULL && i < PyList_GET_SIZE(values); i++) {
        PyObject *value = plain_reply(PyList_GET_ITEM(values, i), fallback, depth);

        if (value == NULL || PyList_SetItem(values, i, value) != 0)
            Py_CLEAR(values);
    }
    return values;
}

static PyObject *plain(PyObject *Py_UNUSED(module), PyObject *arguments)
{
    PyObject *replies, *fallback;

    return PyArg_ParseTuple(arguments, "O!O", &PyList_Type, &replies, &fallback) ? plain_list(replies, fallback, 0) : NULL;
}

/* ---- Encoding ---- */

/* Returns the end of the digits. */
static char *put_number(char *to, unsigned long long number)
{
    if (number >= 10)
        to = put_number(to, number / 10);
    *to = (char)('0' + number % 10);
    return to + 1;
}

static char *put_header(char *to, char kind, Py_ssize_t number)
{
    *to = kind;
    return mempcpy(put_number(to + 1, number), "\r\n", 2);
}

static PyObject *word_bytes(PyObject *word, PyObject *fallback)
{
    char digits[HEADER_BYTES_MAX];
    long long number;
    int overflow;

    if (PyBytes_CheckExact(word))
        return Py_NewRef(word);
    if (PyUnicode_CheckExact(word))
        return PyUnicode_AsUTF8String(word);
    if (PyLong_CheckExact(word) && (number = PyLong_AsLongLongAndOverflow(word, &overflow)) >= 0)
        return PyBytes_FromStringAndSize(digits, put_number(digits, number) - digits);
    return PyObject_CallOneArg(fallback, word);
}

/* Replaces each word of the list with its bytes, and returns the request. */
static PyObject *encode_list(PyObject *words, PyObject *fallback)
{
    char header[HEADER_BYTES_MAX], *to;
    Py_ssize_t count = PyList_GET_SIZE(words), size = put_header(header, '*', count) - header;
    PyObject *request;

    for (Py_ssize_t i = 0; i < count; i++) {
        PyObject *word = word_bytes(PyList_GET_ITEM(words, i), fallback);

        if (word == NULL || PyList_SetItem(words, i, word) != 0 || PyBytes_Size(word) < 0)
            return NULL;
        size += put_header(header, '$', PyBytes_GET_SIZE(word)) - header + PyBytes_GET_SIZE(word) + 2;
    }
    if ((request = PyBytes_FromStringAndSize(NULL, size)) == NULL)
        return NULL;
    to = put_header(PyBytes_AS_STRING(request), '*', count);
    for (Py_ssize_t i = 0; i < count; i++) {
        PyObject *word = PyList_GET_ITEM(words, i);

        to = put_header(to, '$', PyBytes_GET_SIZE(word));
        to = mempcpy(to, PyBytes_AS_STRING(word), PyBytes_GET_SIZE(word));
        to = mempcpy(to, "\r\n", 2);
    }
    return request;
}

static PyObject *encode(PyObject *Py_UNUSED(module), PyObject *arguments)
{
    PyObject *sequence, *fallback, *words, *request;

    if (!PyArg_ParseTuple(arguments, "OO", &sequence, &fallback) || (words = PySequence_List(sequence)) == NULL)
        return NULL;
    request = encode_list(words, fallback);
    Py_DECREF(words);
    return request;
}

static PyMethodDef functions[] = {
    {"parse", parse, METH_VARARGS, "parse(buffer, at, replies, count) appends whole replies, up to that count, and returns their end."},
    {"plain", plain, METH_VARARGS, "plain(replies, fallback) returns their plain values. fallback(reply) converts the unusual ones."},
    {"encode", encode, METH_VARARGS, "encode(words, fallback) returns a request. fallback(word) gives the bytes of an unusual word."},
    {0},
};

PyMODINIT_FUNC PyInit_resp_native(void)
{
    static PyModuleDef module = {PyModuleDef_HEAD_INIT, .m_name = "resp_native", .m_methods = functions};

    return PyModule_Create(&module);
}
