<?php
// SPDX-License-Identifier: BSD-2-Clause
while (file_exists('/tmp/locked')) {
    sleep(1);
}
if (getenv('RELEASE') === 'fails') {
    http_response_code(500);
}
echo gethostname();
