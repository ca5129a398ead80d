#pragma once

namespace hearsay::host {

// What a local account may be allowed; LocalRights decides.
enum class ApiRight {
    inspect,      // status and lists, without payloads or values
    read,         // messages of a topic
    read_sealed,  // also those that were sealed for this host
    publish,      // messages on a topic
    ask,          // questions on a topic
    answer,       // questions of a topic
    get,          // a value
    set,
    create,      // a queue, by its name
    manage,      // change or delete a queue or its jobs
    crowd,       // take more than a share of a table that all accounts use
    administer,  // this daemon
    keep,        // secrets and the keeper key, and in which network this host is
    pin,         // bind the grants of this host to its network
    report,      // the health of a component
};

}  // namespace hearsay::host
