"""Does what Windows programs do with open files, step by step, which smbclient cannot.

The share is the directory $D, and $O is the same directory on another mount. $POLICY is its file policy.
"""

import contextlib
import errno
import fcntl
import os
import struct
import unittest

from impacket import nt_errors as nt, smb3, smb3structs as s

SAME, OTHER = os.environ["D"], os.environ["O"]
WRITE_ONCE = os.environ["POLICY"] == "write-once"
ALL, READ = 0x13019F, 0x120089  # access masks: to read, write and delete, and to read
SHARE_ALL = 7
YEAR_2020 = 1577836800


class Session:
    """A connection, which has its own smbd process."""

    def __init__(self):
        self.smb = smb3.SMB3("127.0.0.1", "127.0.0.1", sess_port=int(os.environ["PORT"]),
                             preferredDialect=s.SMB2_DIALECT_21)
        self.smb.login(os.environ["SMB_USER"], os.environ["PASSWD"])
        self.tree = self.smb.connectTree(os.environ["SHARE"])

    def open(self, name, how=s.FILE_OPEN, access=ALL, share=SHARE_ALL):
        return File(self, name, self.smb.create(self.tree, name, access, share, 0, how, 0))

    def put(self, name, data):
        with self.open(name, s.FILE_OVERWRITE_IF) as f:
            f.write(data)

    def get(self, name):
        with self.open(name, access=READ) as f:
            return f.read()


class File(contextlib.AbstractContextManager):
    def __init__(self, session, name, handle):
        self.smb, self.tree, self.name, self.handle = session.smb, session.tree, name, handle

    def __exit__(self, *_):
        self.close()

    def close(self):
        # impacket's own close fails for the second handle of a name.
        request = s.SMB2Close()
        request["FileID"] = self.handle
        self.send(s.SMB2_CLOSE, request)

    def send(self, command, request):
        packet = self.smb.SMB_PACKET()
        packet["Command"], packet["TreeID"], packet["Data"] = command, self.tree, request
        self.smb.recvSMB(self.smb.sendSMB(packet)).isValidAnswer(nt.STATUS_SUCCESS)

    def read(self):
        return self.smb.read(self.tree, self.handle, 0, 4096)

    def write(self, data, offset=0):
        self.smb.write(self.tree, self.handle, data, offset, len(data))

    def flush(self):
        self.smb.flush(self.tree, self.handle)

    def set(self, kind, value):
        self.smb.setInfo(self.tree, self.handle, value, fileInfoClass=kind)

    def resize(self, size):
        self.set(s.SMB2_FILE_END_OF_FILE_INFO, struct.pack("<q", size))

    def allocate(self, size):
        self.set(s.SMB2_FILE_ALLOCATION_INFO, struct.pack("<q", size))

    def set_basic(self, mtime=None, attributes=0):
        ticks = 0 if mtime is None else (mtime + 11644473600) * 10**7
        self.set(s.SMB2_FILE_BASIC_INFO, struct.pack("<4q2I", 0, 0, ticks, 0, attributes, 0))

    def attributes(self):
        info = self.smb.queryInfo(self.tree, self.handle, fileInfoClass=s.SMB2_FILE_BASIC_INFO)
        return struct.unpack_from("<I", info, 32)[0]

    def rename(self, to):
        name = to.encode("utf-16le")
        self.set(s.SMB2_FILE_RENAME_INFO, struct.pack("<B7xqI", 1, 0, len(name)) + name)

    def delete(self):
        self.set(s.SMB2_FILE_DISPOSITION_INFO, b"\1")

    def lock(self, flags=s.SMB2_LOCKFLAG_EXCLUSIVE_LOCK | s.SMB2_LOCKFLAG_FAIL_IMMEDIATELY):
        """Locks the first 100 bytes. impacket's own lock sends a malformed request."""
        request = s.SMB2Lock()
        request["FileID"], request["LockCount"] = self.handle, 1
        request["Locks"] = struct.pack("<2q2I", 0, 100, flags, 0)
        self.send(s.SMB2_LOCK, request)

    def unlock(self):
        self.lock(s.SMB2_LOCKFLAG_UNLOCK)


class Handles(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.a, cls.b = Session(), Session()

    def setUp(self):
        self.name = self.id().split(".")[-1]

    def holds(self, want, name=None):
        with open(os.path.join(OTHER, name or self.name), "rb") as f:
            self.assertEqual(f.read(), want)

    def absent(self, name=None):
        self.assertFalse(os.path.exists(os.path.join(OTHER, name or self.name)))

    @contextlib.contextmanager
    def refused(self, status):
        with self.assertRaises(smb3.SessionError) as caught:
            yield
        self.assertEqual(nt.ERROR_MESSAGES[caught.exception.error][0], nt.ERROR_MESSAGES[status][0])

    def test_copy_as_explorer(self):
        """It sets the size, writes, and sets the time and attributes before the close."""
        for how, data in (s.FILE_CREATE, b"first"), (s.FILE_OVERWRITE_IF, b"second"), (s.FILE_SUPERSEDE, b"third"):
            with self.a.open(self.name, how) as f:
                f.allocate(1 << 20)
                f.resize(len(data))
                f.write(data[2:], 2)
                f.set_basic(YEAR_2020 + how, s.FILE_ATTRIBUTE_ARCHIVE | s.FILE_ATTRIBUTE_NOT_CONTENT_INDEXED)
                f.write(data[:2])
                f.flush()
            self.holds(data)
            self.assertEqual(os.stat(os.path.join(OTHER, self.name)).st_mtime, YEAR_2020 + how)
            self.assertEqual(self.b.get(self.name), data)

    def test_attributes_after_close(self):
        self.a.put(self.name, b"data")
        with self.a.open(self.name) as f:
            f.set_basic(YEAR_2020, s.FILE_ATTRIBUTE_HIDDEN)
        self.holds(b"data")
        self.assertEqual(os.stat(os.path.join(OTHER, self.name)).st_mtime, YEAR_2020)
        with self.b.open(self.name, access=READ) as f:
            self.assertEqual(f.attributes(), s.FILE_ATTRIBUTE_HIDDEN)

    def test_attributes_during_overwrite(self):
        """Another client sets them, to which a write-once directory still shows the old version."""
        self.a.put(self.name, b"old")
        with self.a.open(self.name, s.FILE_OVERWRITE) as f:
            f.write(b"new")
            with self.b.open(self.name, access=s.FILE_WRITE_ATTRIBUTES) as other:
                other.set_basic(attributes=s.FILE_ATTRIBUTE_HIDDEN)
        with self.b.open(self.name, access=READ) as f:
            self.assertEqual(f.read(), b"new")
            self.assertTrue(f.attributes() & s.FILE_ATTRIBUTE_HIDDEN)

    def test_several_opens_of_new_file(self):
        with self.a.open(self.name, s.FILE_CREATE) as f:
            f.write(b"abc")
            self.assertEqual(self.b.get(self.name.upper()), b"abc")
            with self.refused(nt.STATUS_OBJECT_NAME_COLLISION):
                self.b.open(self.name.upper(), s.FILE_CREATE)
            for session, data, offset in (self.a, b"d", 3), (self.b, b"e", 4):
                with session.open(self.name) as second:
                    second.write(data, offset)
            f.write(b"f", 5)
        self.holds(b"abcdef")

    def test_fill_empty_file(self):
        self.a.open(self.name, s.FILE_CREATE).close()
        with self.a.open(self.name) as f:
            f.write(b"data")
        self.holds(b"data")

    def test_overwrite_while_open(self):
        """A preview or a virus scanner has the file open, in the same connection or in another one."""
        for session in self.a, self.b:
            for access in s.FILE_READ_ATTRIBUTES, READ, ALL:
                with self.subTest(same=session is self.a, access=access):
                    self.a.put(self.name, b"old")
                    with session.open(self.name, access=access):
                        self.a.put(self.name, b"newer")
                        self.assertEqual(self.a.get(self.name), b"newer")
                        if not (WRITE_ONCE and access == ALL):  # the last writer's close publishes
                            self.assertEqual(self.b.get(self.name), b"newer")
                            self.holds(b"newer")
                    self.holds(b"newer")

    def test_share_modes(self):
        for how in s.FILE_CREATE, s.FILE_OVERWRITE:
            with self.a.open(self.name, how, share=0) as f:
                f.write(b"data")
                f.flush()
                with self.refused(nt.STATUS_SHARING_VIOLATION):
                    self.b.get(self.name)

    @unittest.skipIf(WRITE_ONCE, "the new version has another inode number")
    def test_share_modes_after_overwrite(self):
        self.a.put(self.name, b"old")
        with self.b.open(self.name, access=READ):
            self.a.put(self.name, b"new")
            with self.refused(nt.STATUS_SHARING_VIOLATION):
                self.a.open(self.name, share=0)

    def test_save_as_office(self):
        """It writes a temporary file, and renames both that and the original by their handles."""
        self.a.put(self.name, b"old")
        with self.a.open(self.name) as old, self.a.open("new.tmp", s.FILE_CREATE) as new:
            new.write(b"new")
            old.rename("old.tmp")
            new.rename(self.name)
            new.write(b"er", 3)
            old.delete()
        self.holds(b"newer")
        self.absent("old.tmp")
        self.absent("new.tmp")

    def test_rename_during_overwrite(self):
        self.a.put("before", b"old")
        with self.a.open("before", s.FILE_OVERWRITE) as f:
            f.write(b"new")
            f.rename(self.name)
        self.holds(b"new")
        self.absent("before")

    def test_delete_on_close(self):
        for exists in False, True:
            if exists:
                self.a.put(self.name, b"old")
            with self.a.open(self.name, s.FILE_OVERWRITE_IF) as f:
                f.write(b"new")
                f.delete()
            self.absent()

    def test_delete_after_overwrite(self):
        self.a.put(self.name, b"old")
        with self.b.open(self.name, access=s.DELETE) as f:
            self.a.put(self.name, b"new")
            f.delete()
        self.absent()

    def test_change_in_place(self):
        for change, want in (lambda f: f.write(b"X"), b"Xata"), (lambda f: f.resize(2), b"da"):
            self.a.put(self.name, b"data")
            with self.a.open(self.name) as f:
                with self.refused(nt.STATUS_MEDIA_WRITE_PROTECTED) if WRITE_ONCE else contextlib.nullcontext():
                    change(f)
            self.holds(b"data" if WRITE_ONCE else want)

    def test_samba_lock_excludes_programs(self):
        self.a.put(self.name, b"data")
        for mount in SAME, OTHER:
            with self.subTest(mount), self.a.open(self.name) as f, open(os.path.join(mount, self.name), "r+b") as local:
                f.lock()
                with self.assertRaises(OSError) as caught:
                    fcntl.lockf(local, fcntl.LOCK_SH | fcntl.LOCK_NB, 1)
                self.assertEqual(caught.exception.errno, errno.EAGAIN)
                fcntl.lockf(local, fcntl.LOCK_EX | fcntl.LOCK_NB, 1, 100)
                f.unlock()
                fcntl.lockf(local, fcntl.LOCK_EX | fcntl.LOCK_NB, 1)

    def test_program_lock_excludes_samba(self):
        self.a.put(self.name, b"data")
        for mount in SAME, OTHER:
            with self.subTest(mount), self.a.open(self.name) as f, open(os.path.join(mount, self.name), "r+b") as local:
                fcntl.lockf(local, fcntl.LOCK_EX | fcntl.LOCK_NB, 1)
                with self.refused(nt.STATUS_LOCK_NOT_GRANTED):
                    f.lock()
                with self.refused(nt.STATUS_FILE_LOCK_CONFLICT):
                    f.read()
                with self.refused(nt.STATUS_FILE_LOCK_CONFLICT):
                    f.write(b"X")
                fcntl.lockf(local, fcntl.LOCK_UN, 1)
                f.lock()
                self.assertEqual(f.read(), b"data")

    @unittest.skipIf(WRITE_ONCE, "changes the file in place")
    def test_lock_protects_data(self):
        self.a.put(self.name, b"0")
        with self.a.open(self.name) as f, open(os.path.join(OTHER, self.name), "r+b", buffering=0) as local:
            for turn in range(0, 6, 2):
                f.lock()
                self.assertEqual(f.read(), b"%d" % turn)
                f.write(b"%d" % (turn + 1))
                f.unlock()
                fcntl.lockf(local, fcntl.LOCK_EX)
                self.assertEqual(os.pread(local.fileno(), 9, 0), b"%d" % (turn + 1))
                os.pwrite(local.fileno(), b"%d" % (turn + 2), 0)
                fcntl.lockf(local, fcntl.LOCK_UN)


unittest.main()
