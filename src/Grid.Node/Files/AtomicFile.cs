using System.Text;

namespace Grid.Node.Files;

/// <summary>Replaces small files atomically. Only their owner can access them.</summary>
internal static class AtomicFile
{
    /// <summary>Replaces a file's contents and blocks until they are on disk. Creates the directory and the file if necessary.</summary>
    /// <param name="file">The file path.</param>
    /// <param name="text">The new contents.</param>
    /// <exception cref="IOException">The file cannot be written.</exception>
    /// <exception cref="UnauthorizedAccessException">Access to the file is denied.</exception>
    public static void Write(string file, string text) => Write(file, Encoding.UTF8.GetBytes(text));

    /// <summary>Like <see cref="Write(string, string)"/>, for binary contents.</summary>
    public static void Write(string file, byte[] contents)
    {
        string folder = Path.GetDirectoryName(file)!, part = file + ".part";
        if (!Directory.Exists(folder))
            DiskFlush.CreateDirectory(folder);

        // A file that a crash has left behind would keep its permissions.
        File.Delete(part);
        using (FileStream stream = PrivateFiles.Open(part, FileMode.Create, FileAccess.Write, FileShare.Read))
        {
            stream.Write(contents);
            DiskFlush.Flush(stream);
        }

        File.Move(part, file, overwrite: true);
        DiskFlush.FlushDirectory(folder);
    }
}
