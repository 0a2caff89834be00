# SPDX-License-Identifier: BSD-2-Clause
FROM python:3
# The stand-ins for python:3 have these packages already.
RUN python3 -c 'import gunicorn.app.wsgiapp, gunicorn.workers.gthread, psycopg2' || pip install --no-cache-dir gunicorn psycopg2-binary
COPY --chmod=755 . /app
WORKDIR /app
USER nobody
CMD ["python3", "-m", "gunicorn", "--bind=:8000", "--threads=8", "notes:app"]
