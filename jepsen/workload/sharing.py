"""A program on one mount, for the workloads of sharing and snapshots. It answers one JSON request per input line.

A request with a path begins an operation and changes to that directory. All other names are relative to it, so an
operation never continues on a mount that has replaced a killed one. A refusal is an error that the workload expects.
After any other error the workload ends the program, as most programs would end.
"""

import errno
import fcntl
import json
import os
import re
import struct
import sys
import time

LINE = 100  # bytes
PART = 50 * LINE  # bytes of a rank; parts share pages
PATIENCE = 2  # seconds that a program waits for a lock before it reports EAGAIN
ACCOUNTS = 5
CELL = struct.Struct("<II")  # the number of a record, and the cell's offset in the file
SLOT = 363 * CELL.size  # bytes; slots share pages
SLOTS = 24  # slotCount in writers.go


class Refused(OSError):
    """The operation had no effect, and the program can continue."""


def line(number):
    return b"%0*d\n" % (LINE - 1, number)


def parse(data):
    lines = []
    for at in range(0, len(data), LINE):
        text = data[at : at + LINE]
        if len(text) != LINE or not text[:-1].isdigit() or text[-1:] != b"\n":
            return {"lines": lines, "damage": f"at byte {at} of {len(data)}: {text[-40:]!r} is not a line"}
        lines.append(int(text))
    return {"lines": lines}


def content(name):
    try:
        with open(name, "rb") as f:
            return f.read()
    except FileNotFoundError:
        return b""


def write(fd, data):
    while data:
        data = data[os.write(fd, data) :]


def sync_directory(q):
    if q["sync"]:
        fd = os.open(".", os.O_RDONLY)
        os.fsync(fd)
        os.close(fd)


def close(fd, q):
    if q["sync"]:
        os.fsync(fd)
    os.close(fd)


class Program:
    """A program that updates shared state has take, which reads it, and commit, which adds a line to it."""

    def init(self, q):
        pass

    def read(self, q):
        return parse(content(q["name"]))

    def exit(self):
        pass


class Flock(Program):
    """Locks the counter itself, and changes it in place. Only the unlock makes the change visible."""

    def init(self, q):
        close(os.open(q["name"], os.O_WRONLY | os.O_CREAT, 0o644), q)

    def take(self, q):
        self.fd = os.open(q["name"], os.O_RDWR)
        fcntl.flock(self.fd, fcntl.LOCK_EX)
        self.data = os.pread(self.fd, 1 << 20, 0)
        return parse(self.data)

    def commit(self, q):
        os.pwrite(self.fd, line(q["lines"][0]), len(self.data))
        fcntl.flock(self.fd, fcntl.LOCK_UN)
        os.close(self.fd)


class Filelock(Program):
    """Replaces the counter under a lock of the package filelock."""

    def take(self, q):
        import filelock

        self.lock = filelock.FileLock(q["name"] + ".lock")
        try:
            self.lock.acquire(timeout=PATIENCE, poll_interval=0.2)
        except filelock.Timeout:
            raise Refused(errno.EAGAIN, "the lock is held") from None
        self.data = content(q["name"])
        return parse(self.data)

    def commit(self, q):
        with open(q["name"] + ".new", "wb") as f:
            f.write(self.data + line(q["lines"][0]))
        os.rename(q["name"] + ".new", q["name"])
        self.lock.release()


class Excl(Program):
    """Writes the next counter into a lock file that it creates with O_EXCL, and renames that."""

    def take(self, q):
        limit = time.monotonic() + PATIENCE
        while True:
            try:
                self.fd = os.open(q["name"] + ".lock", os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o644)
                break
            except FileExistsError:
                if time.monotonic() > limit:
                    raise Refused(errno.EAGAIN, "the lock file exists") from None
                time.sleep(0.2)
        self.data = content(q["name"])
        return parse(self.data)

    def commit(self, q):
        write(self.fd, self.data + line(q["lines"][0]))
        os.close(self.fd)
        os.rename(q["name"] + ".lock", q["name"])
        sync_directory(q)

    def unlock(self, q):
        remove(q["name"] + ".lock")
        sync_directory(q)


def remove(name):
    try:
        os.unlink(name)
    except FileNotFoundError:
        pass


def transfer(number):
    """Returns the source, the destination and the amount of a transfer."""
    return number % ACCOUNTS, number // 7 % ACCOUNTS, 1 + number % 97


class Sqlite(Program):
    """Transfers between accounts, with SQLite's default settings. Its connection and page cache stay open."""

    mode = "delete"
    closes = False  # after each transaction
    db = None

    def transaction(self, q, steps):
        import sqlite3

        try:
            self.db = self.db or sqlite3.connect(q["name"], timeout=PATIENCE, isolation_level=None)
            result = steps()
        except sqlite3.Error as e:
            if e.sqlite_errorcode & 0xFF != sqlite3.SQLITE_BUSY:
                # SQLite hides the errno. It reports a read that fails with EIO as a malformed database.
                raise OSError(errno.EIO, f"{e.sqlite_errorname}: {e}") from None
            self.exit()
            raise Refused(errno.EAGAIN, str(e)) from None
        if self.closes and not self.db.in_transaction:
            self.exit()
        return result

    def init(self, q):
        script = f"""
            pragma journal_mode={self.mode};
            create table accounts(id integer primary key, balance);
            create table transfers(seq integer primary key, number unique, padding);
            insert into accounts values {",".join(f"({i}, 0)" for i in range(ACCOUNTS))};"""
        self.transaction(q, lambda: self.db.executescript(script).close())
        sync_directory(q)

    def audit(self):
        lines = [n for n, in self.db.execute("select number from transfers order by seq")]
        want = [0] * ACCOUNTS
        for source, destination, amount in map(transfer, lines):
            want[source] -= amount
            want[destination] += amount
        got = [b for b, in self.db.execute("select balance from accounts order by id")]
        return {"lines": lines, "damage": "" if got == want else f"the balances are {got}, want {want}"}

    def take(self, q):
        def steps():
            self.db.execute("begin immediate")
            return self.audit()

        return self.transaction(q, steps)

    def commit(self, q):
        def steps():
            source, destination, amount = transfer(q["lines"][0])
            self.db.execute("update accounts set balance = balance - ? where id = ?", (amount, source))
            self.db.execute("update accounts set balance = balance + ? where id = ?", (amount, destination))
            self.db.execute("insert into transfers(number, padding) values (?, randomblob(500))", q["lines"])
            self.db.execute("commit")

        self.transaction(q, steps)

    def add(self, q):
        self.take(q)
        self.commit(q)
        sync_directory(q)  # a commit ends with the removal of the journal, which SQLite does not sync by default

    def read(self, q):
        def steps():
            self.db.execute("begin")
            answer = self.audit()
            found = "; ".join(text for text, in self.db.execute("pragma integrity_check"))
            if "error code=" in found:  # a page could not be read
                raise OSError(errno.EIO, found)
            if found != "ok":
                answer["damage"] = "integrity_check: " + found
            self.db.execute("commit")
            return answer

        return self.transaction(q, steps)

    def exit(self):
        if self.db:
            self.db.close()
            self.db = None


class Wal(Sqlite):
    mode = "wal"
    closes = True  # while it is open, the database is busy on other mounts


class Checkpoints(Sqlite):
    """Keeps a database open in WAL mode, and restarts its log after every few transfers."""

    mode = "wal"

    def take(self, q):
        super().take(q)
        self.db.execute("pragma wal_autocheckpoint=20")


class Git(Program):
    """Pushes a commit on top of the branch that it has fetched. The subject of a commit is its line."""

    lost_race = ("(fetch first)", "(non-fast-forward)", "but expected", "File exists")
    local = None

    def git(self, *args, refusals=()):
        import subprocess

        env = {"PATH": os.environ["PATH"], "GIT_CONFIG_NOSYSTEM": "1", "LC_ALL": "C"}
        settings = ["-c", "user.name=jepsen", "-c", "user.email=jepsen@example.org", "-c", "maintenance.auto=false"]
        done = subprocess.run(["git", *settings, *args], env=env, input="", capture_output=True, text=True)
        if done.returncode == 0:
            return done.stdout.strip()
        left_lock = "unable to unlink" in done.stderr  # the workload removes lock files only after a failure
        if not left_lock and any(text in done.stderr for text in refusals):
            raise Refused(errno.EAGAIN, done.stderr)
        raise OSError(errno.EIO, done.stderr)

    def init(self, q):
        self.git("init", "-q", "--bare", "--template=", "-b", "main", q["name"])
        self.git("-C", q["name"], "config", "receive.autogc", "false")
        first = self.git("-C", q["name"], "commit-tree", "-m", "0", self.git("-C", q["name"], "mktree"))
        self.git("-C", q["name"], "update-ref", "refs/heads/main", first)
        sync_directory(q)

    def log(self, repository, branch):
        subjects = self.git(f"--git-dir={repository}", "log", "--reverse", "--format=%s", branch)
        return {"lines": [int(s) for s in subjects.split()[1:]]}

    def take(self, q):
        if not self.local:
            import tempfile

            self.local = tempfile.TemporaryDirectory(prefix="eggs-git-")
            self.git("init", "-q", "--bare", "--template=", self.local.name)
        self.git(f"--git-dir={self.local.name}", "fetch", "-q", q["name"], "main")
        return self.log(self.local.name, "FETCH_HEAD")

    def commit(self, q):
        local = f"--git-dir={self.local.name}"
        commit = self.git(local, "commit-tree", "-p", "FETCH_HEAD", "-m", str(q["lines"][0]), "FETCH_HEAD^{tree}")
        self.git(local, "push", q["name"], commit + ":refs/heads/main", refusals=self.lost_race)
        sync_directory(q)

    def read(self, q):
        self.git(f"--git-dir={q['name']}", "fsck", "--no-dangling")
        return self.log(q["name"], "main")

    def unlock(self, q):
        remove(q["name"] + "/refs/heads/main.lock")
        remove(q["name"] + "/HEAD.lock")
        sync_directory(q)

    def exit(self):
        if self.local:
            self.local.cleanup()


class Worktree(Git):
    """Commits in a repository of its own, and repacks it. The file `last` has the subject of the newest commit."""

    commits = 0

    def run(self, q, *args):
        settings = ["-c", "core.fsync=all"] if q["sync"] else []
        return self.git("-C", q["name"], *settings, *args)

    def init(self, q):
        self.git("init", "-q", "--template=", "-b", "main", q["name"])
        self.commit({**q, "lines": [0]})
        sync_directory({"sync": True})

    def commit(self, q):
        number = q["lines"][0]
        with open(q["name"] + "/last", "wb") as f:
            f.write(line(number) * (1 + number % 3 * 200))
        self.run(q, "add", "last")
        self.run(q, "commit", "-q", "-m", str(number))

    def add(self, q):
        if not self.commits:  # the program before it may have failed
            for name in "index", "HEAD", "refs/heads/main", "packed-refs":
                remove(f"{q['name']}/.git/{name}.lock")
            remove(q["name"] + "/.git/packed-refs.new")
        self.commits += 1
        if self.commits % 3 == 0:
            self.run(q, "repack", "-adnq")
            self.run(q, "pack-refs", "--all")
        self.commit(q)
        sync_directory(q)  # git does not sync the rename that updates the branch

    def read(self, q):
        self.run(q, "fsck", "--full", "--strict", "--no-dangling")
        answer = self.log(q["name"] + "/.git", "main")
        last = int(self.run(q, "show", "main:last").split()[0])
        if [last] != (answer["lines"][-1:] or [0]):
            answer["damage"] = f"the newest commit has the file of commit {last}"
        return answer


class Inspector(Program):
    """Has the program q["to"] recover and check a local copy of its data."""

    def inspect(self, q):
        program = globals()[q["to"].capitalize()]()
        try:
            return program.read(q)
        finally:
            program.exit()


class Ranks(Program):
    """Writes the part of a file that belongs to its rank, which is the request's size."""

    def open(self, q):
        self.fd = os.open(q["name"], os.O_WRONLY | os.O_CREAT, 0o644)
        os.pwrite(self.fd, line(q["lines"][0]) * (PART // LINE), q["size"] * PART)

    def close(self, q):
        close(self.fd, q)

    def read(self, q):
        data, lines = content(q["name"]), []
        for at in range(0, len(data), PART):
            part = data[at : at + PART]
            if part == bytes(PART):
                continue
            first = parse(part[:LINE])["lines"]
            if not first or part != part[:LINE] * (PART // LINE):
                return {"lines": lines, "damage": f"the part at byte {at} of {len(data)} is incomplete"}
            lines += first
        return {"lines": lines}


def cells(record, start, end):
    return b"".join(CELL.pack(record, at) for at in range(start, end, CELL.size))


class Slots(Program):
    """Keeps a file open without locks. A request's offset and size count slots."""

    def open(self, q):
        self.fd = os.open(q["name"], os.O_RDWR | os.O_CREAT, 0o644)

    def pwrite(self, q):
        at = q.get("offset", 0) * SLOT
        end = at + q["size"] * SLOT
        while at < end:
            at += os.pwrite(self.fd, cells(q["lines"][0], at, end), at)

    def pread(self, q):
        start, size, data = q.get("offset", 0) * SLOT, q["size"] * SLOT, b""
        while len(data) < size and (more := os.pread(self.fd, size - len(data), start + len(data))):
            data += more
        return self.records(data, start, size)

    def fsync(self, q):
        os.fsync(self.fd)

    def close(self, q):
        close(self.fd, q)

    def read(self, q):
        return self.records(content(q["name"]), 0, SLOTS * SLOT)

    def records(self, data, start, size):
        if len(data) > size:
            return {"damage": f"it has {len(data)} bytes"}
        found = set()
        for i, (record, offset) in enumerate(CELL.iter_unpack(data.ljust(size, b"\0"))):
            at = start + i * CELL.size
            if offset != (at if record else 0):
                return {"damage": f"byte {at} has the cell of record {record} for byte {offset}"}
            found.add(at // SLOT << 32 | record)
        return {"lines": sorted(found)}


class Overwrite(Program):
    """Replaces a file in two writes. The number of a record decides its size."""

    def record(self, number):
        return line(number) * (2, 90, 800, 1500)[number % 4]

    def open(self, q):
        self.data = self.record(q["lines"][0])
        self.fd = os.open(q["name"], os.O_WRONLY | os.O_CREAT | os.O_TRUNC, 0o644)
        write(self.fd, self.data[: len(self.data) // 2])

    def close(self, q):
        write(self.fd, self.data[len(self.data) // 2 :])
        close(self.fd, q)

    def read(self, q):
        try:
            with open(q["name"], "rb") as f:
                data = f.read()
        except FileNotFoundError:
            return {}
        lines = parse(data[:LINE])["lines"]
        if not lines or data != self.record(lines[0]):
            return {"damage": f"{len(data)} bytes of the records {sorted(set(parse(data)['lines']))}"}
        return {"lines": lines}


class Quota(Program):
    """Appends a line as `echo >>` does, which sees the errors of open(2) and write(2), but not that of close(2)."""

    def append(self, q):
        fd = None
        try:
            fd = os.open(q["name"], os.O_WRONLY | os.O_CREAT | os.O_APPEND, 0o644)
            write(fd, line(q["lines"][0]))
        except OSError as e:
            if e.errno != errno.EDQUOT:
                raise
            try:
                if fd is not None:
                    os.close(fd)
            except OSError:
                pass  # the program has its error already
            raise Refused(e.errno, e.strerror) from None
        try:
            os.close(fd)
        except OSError as e:
            if e.errno != errno.EDQUOT:
                raise
            return {"late": True}


class Rmdir(Program):
    """Writes a result into a new directory, or removes a directory if it is empty."""

    def mkdir(self, q):
        os.mkdir(q["name"])

    def open(self, q):
        try:
            self.fd = os.open(q["name"] + "/result", os.O_WRONLY | os.O_CREAT | os.O_TRUNC, 0o644)
        except OSError as e:
            if e.errno in (errno.ENOENT, errno.ESTALE):
                raise Refused(e.errno, e.strerror) from None
            raise
        write(self.fd, line(q["lines"][0]))

    def close(self, q):
        close(self.fd, q)

    def rmdir(self, q):
        try:
            os.rmdir(q["name"])
        except OSError as e:
            if e.errno in (errno.ENOTEMPTY, errno.ENOENT):
                raise Refused(e.errno, e.strerror) from None
            raise

    def read(self, q):
        return parse(content(q["name"] + "/result"))


class Prune(Rmdir):
    """Writes a result into a directory that an S3 gateway has made, and removes when it is empty."""


class Tail(Program):
    """Writes a file as `job > out` does, or follows one with tail(1)."""

    tail = None
    # A message that is not about the file's first appearance.
    failure = re.compile(r"^tail: (?!.*(--retry|No such file|has appeared)).*\n", re.MULTILINE)

    def open(self, q):
        fd = os.open(q["name"], os.O_WRONLY | os.O_CREAT | os.O_TRUNC, 0o644)
        self.fd = os.dup(fd)
        os.close(fd)

    def append(self, q):
        write(self.fd, line(q["lines"][0]))

    def close(self, q):
        close(self.fd, q)

    def follow(self, q):
        """Returns the lines that tail has printed for the file q["to"]. It does not access the mount itself."""
        if not self.tail or self.tail.args[-1] != q["to"]:
            import subprocess

            self.exit()
            command = ["tail", "-n", "+1", "-f", "--retry", q["to"]]
            env = {"PATH": os.environ["PATH"], "LC_ALL": "C"}
            self.tail = subprocess.Popen(command, env=env, stdout=subprocess.PIPE, stderr=subprocess.PIPE, bufsize=0)
            os.set_blocking(self.tail.stdout.fileno(), False)
            os.set_blocking(self.tail.stderr.fileno(), False)
            self.printed = b""
        self.printed += self.tail.stdout.readall() or b""
        # After an error tail opens the file again, and prints it from the start.
        said = (self.tail.stderr.readall() or b"").decode()
        if self.tail.poll() is not None or self.failure.search(said):
            raise OSError(errno.EIO, said)
        return parse(self.printed[: len(self.printed) // LINE * LINE])

    def exit(self):
        if self.tail:
            self.tail.kill()
            self.tail.communicate()


def answer(program, q):
    if q["path"]:
        try:
            os.chdir(q["path"])
        except OSError as e:
            return {"err": str(e), "errno": e.errno, "absent": True}
    try:
        return getattr(program, q["op"])(q) or {}
    except OSError as e:
        return {"err": str(e), "errno": e.errno, "refused": isinstance(e, Refused)}


def main():
    program = globals()[sys.argv[1].capitalize()]()
    try:
        for text in sys.stdin:
            print(json.dumps(answer(program, json.loads(text))), flush=True)
    finally:
        program.exit()


main()
