// Part of the static binary. glibc would load the modules that the system's nsswitch.conf names, such as mdns or
// resolve. They are built for the system's own C library, and can crash a static program. These sources are built in.
#include <nss.h>

__attribute__((constructor)) static void use_built_in_sources(void) {
    __nss_configure_lookup("hosts", "files dns");
    __nss_configure_lookup("passwd", "files");
    __nss_configure_lookup("services", "files");
}
