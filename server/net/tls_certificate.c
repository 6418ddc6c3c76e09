/*
 * tls_certificate.c - finds the certificate that expires first, in a store or in a folder of trusted certificates.
 */
#include "server/net/tls_certificate.h"

#include <dirent.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/x509.h>
#include <stdio.h>
#include <time.h>
#include <unistd.h>

void tls_certificate_note(const X509 *certificate, struct tls_certificate *first)
{
    struct tm parts = {0};
    BIGNUM *serial;
    char *hex;

    if (certificate == NULL || ASN1_TIME_to_tm(X509_get0_notAfter(certificate), &parts) != 1)
        return;
    if (first->serial[0] != '\0' && first->expires_s <= timegm(&parts))
        return;
    serial = ASN1_INTEGER_to_BN(X509_get0_serialNumber(certificate), NULL);
    hex = serial != NULL ? BN_bn2hex(serial) : NULL;
    snprintf(first->serial, sizeof first->serial, "%s", hex != NULL ? hex : "unknown");
    first->expires_s = timegm(&parts);
    OPENSSL_free(hex);
    BN_free(serial);
}

void tls_certificate_note_store(X509_STORE *store, struct tls_certificate *first)
{
    const STACK_OF(X509_OBJECT) *objects = X509_STORE_get0_objects(store);

    for (int i = 0; i < sk_X509_OBJECT_num(objects); i++)
        tls_certificate_note(X509_OBJECT_get0_X509(sk_X509_OBJECT_value(objects, i)), first);
}

static void note_file(int fd, struct tls_certificate *first)
{
    BIO *file = BIO_new_fd(fd, BIO_NOCLOSE);
    X509 *certificate;

    while (file != NULL && (certificate = PEM_read_bio_X509(file, NULL, NULL, NULL)) != NULL) {
        tls_certificate_note(certificate, first);
        X509_free(certificate);
    }
    BIO_free(file);
    ERR_clear_error(); /* the end of the file counts as an error */
}

void tls_certificate_note_folder(const char *path, struct tls_certificate *first)
{
    DIR *folder = opendir(path);

    if (folder == NULL)
        return;
    for (const struct dirent *entry; (entry = readdir(folder)) != NULL;) {
        bool trusted = fnmatch("????????.[0-9]*", entry->d_name, 0) == 0; /* the names that `openssl rehash` gives */
        int fd = trusted ? openat(dirfd(folder), entry->d_name, O_RDONLY | O_CLOEXEC | O_NONBLOCK) : -1;

        if (fd < 0)
            continue;
        note_file(fd, first);
        close(fd);
    }
    closedir(folder);
}
