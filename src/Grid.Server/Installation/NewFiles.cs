using System.Runtime.Versioning;
using System.Security.AccessControl;
using System.Security.Principal;
using System.Text;
using Grid.Node.Files;

namespace Grid.Server.Installation;

/// <summary>Creates private files and directories. An instance never overwrites, and removes its work unless it is committed.</summary>
internal sealed class NewFiles : IDisposable
{
    /// <summary>The mode of a file that holds no secret.</summary>
    public const UnixFileMode Public = Secret | UnixFileMode.GroupRead | UnixFileMode.OtherRead;

    /// <summary>The mode of a script or directory.</summary>
    public const UnixFileMode Executable = Secret | UnixFileMode.UserExecute;

    private const UnixFileMode Secret = UnixFileMode.UserRead | UnixFileMode.UserWrite;

    private readonly List<string> _created = [];

    /// <summary>Returns a text with the line endings that a shell requires.</summary>
    public static string Normalize(string text) => $"{text.ReplaceLineEndings("\n").TrimEnd('\n')}\n";

    /// <summary>Creates or replaces a single file atomically.</summary>
    public static void Replace(string path, string text, UnixFileMode mode = Secret)
    {
        string folder = Path.GetDirectoryName(path)!;
        string temporary = $".{Guid.NewGuid():N}.tmp";
        using NewFiles files = new();
        files.Write(folder, temporary, text, mode);
        File.Move(Path.Combine(folder, temporary), path, overwrite: true);
        files.Commit();
        DiskFlush.FlushDirectory(folder);
    }

    /// <summary>Creates a directory and its parents, unless it exists. Returns its path.</summary>
    public string CreateDirectory(string path)
    {
        if (Directory.Exists(path))
            return path;
        if (Path.GetDirectoryName(path) is { } parent)
            CreateDirectory(parent);
        if (OperatingSystem.IsWindows())
            new DirectoryInfo(path).Create(OwnerOnlyAccess());
        else
            Directory.CreateDirectory(path, Executable);
        _created.Add(path);
        return path;
    }

    /// <summary>Creates a file in UTF-8, with the line endings that a shell requires.</summary>
    /// <exception cref="IOException">The file exists or cannot be written.</exception>
    public void Write(string folder, string name, string text, UnixFileMode mode = Secret)
    {
        string path = Path.Combine(CreateDirectory(folder), name);
        FileStreamOptions options = new() { Mode = FileMode.CreateNew, Access = FileAccess.Write, Options = FileOptions.WriteThrough };
        if (!OperatingSystem.IsWindows())
            options.UnixCreateMode = mode;
        using FileStream file = new(path, options);
        _created.Add(path);
        file.Write(Encoding.UTF8.GetBytes(Normalize(text)));
    }

    /// <summary>Keeps everything that was created.</summary>
    public void Commit() => _created.Clear();

    public void Dispose()
    {
        foreach (string path in Enumerable.Reverse(_created))
        {
            try
            {
                if (Directory.Exists(path))
                    Directory.Delete(path, recursive: true);
                else
                    File.Delete(path);
            }
            catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
            {
                // The failure that prevented the commit is the one to report.
            }
        }
    }

    [SupportedOSPlatform("windows")]
    private static DirectorySecurity OwnerOnlyAccess()
    {
        const InheritanceFlags Contents = InheritanceFlags.ContainerInherit | InheritanceFlags.ObjectInherit;
        using WindowsIdentity owner = WindowsIdentity.GetCurrent();
        DirectorySecurity access = new();
        access.SetAccessRuleProtection(isProtected: true, preserveInheritance: false);
        access.AddAccessRule(
            new FileSystemAccessRule(owner.User!, FileSystemRights.FullControl, Contents, PropagationFlags.None, AccessControlType.Allow));
        return access;
    }
}
