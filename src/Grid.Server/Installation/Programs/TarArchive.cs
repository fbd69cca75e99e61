using System.Formats.Tar;
using System.IO.Compression;
using System.Text;

namespace Grid.Server.Installation.Programs;

/// <summary>Creates and reads tar.gz archives in memory, so that no secret reaches a temporary file.</summary>
internal static class TarArchive
{
    public static byte[] OfTexts(params IEnumerable<(string Name, string Text)> files) =>
        Create(files.Select(static file => (file.Name, Encoding.UTF8.GetBytes(file.Text))));

    /// <summary>Archives files below a root directory, which gets the name <paramref name="folder"/>.</summary>
    public static byte[] OfFiles(string folder, string root, IEnumerable<string> files) =>
        Create(files.Select(file => ($"{folder}/{Path.GetRelativePath(root, file).Replace('\\', '/')}", File.ReadAllBytes(file))));

    /// <summary>Reads a file in the archive's top directory. Returns null if there is none.</summary>
    public static string? ReadText(byte[] archive, string name)
    {
        using TarReader reader = new(new GZipStream(new MemoryStream(archive), CompressionMode.Decompress));
        while (reader.GetNextEntry() is { } entry)
        {
            if (entry.Name.Split('/') is [_, string file] && file == name && entry.DataStream is { } content)
            {
                using StreamReader text = new(content);
                return text.ReadToEnd();
            }
        }

        return null;
    }

    private static byte[] Create(IEnumerable<(string Name, byte[] Content)> files)
    {
        using MemoryStream archive = new();
        using (TarWriter writer = new(new GZipStream(archive, CompressionLevel.Fastest)))
        {
            foreach ((string name, byte[] content) in files)
            {
                writer.WriteEntry(new GnuTarEntry(TarEntryType.RegularFile, name)
                {
                    DataStream = new MemoryStream(content),
                    Mode = UnixFileMode.UserRead | UnixFileMode.UserWrite,
                });
            }
        }

        return archive.ToArray();
    }
}
