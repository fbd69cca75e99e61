using System.Text;
using System.Text.Unicode;

namespace Grid.Server.Formatting;

/// <summary>
/// Reads command-line arguments as bytes. .NET replaces all invalid UTF-8 with the same character, which would make different keys equal.
/// </summary>
internal static class RawArguments
{
    private const char Replacement = '\uFFFD';
    private const string OwnCommandLine = "/proc/self/cmdline";

    /// <summary>Returns the original bytes of an argument that .NET altered while decoding, or null if it is unaltered.</summary>
    public static byte[]? ChangedIn(string text)
    {
        // Only Linux exposes the raw bytes.
        if (!text.Contains(Replacement, StringComparison.Ordinal) || !OperatingSystem.IsLinux())
            return null;
        return Find(File.ReadAllBytes(OwnCommandLine), text);
    }

    /// <summary>Finds the raw argument that was decoded to <paramref name="text"/>.</summary>
    /// <param name="commandLine">All arguments, each terminated by a zero byte.</param>
    /// <param name="text">The decoded text, with replacement characters.</param>
    /// <returns>The raw bytes, or null if the user entered the replacement character itself.</returns>
    public static byte[]? Find(ReadOnlySpan<byte> commandLine, string text)
    {
        byte[]? changed = null;
        foreach (Range range in commandLine.Split((byte)0))
        {
            ReadOnlySpan<byte> argument = commandLine[range];
            if (!Encoding.UTF8.GetString(argument).EndsWith(text, StringComparison.Ordinal))
                continue;
            if (Utf8.IsValid(argument))
                return null;

            // In '--prefix=VALUE', the value is a suffix of the argument.
            int before = Encoding.UTF8.GetString(argument).Length - text.Length;
            changed = argument[Encoding.UTF8.GetByteCount(Encoding.UTF8.GetString(argument).AsSpan(0, before))..].ToArray();
        }

        return changed;
    }
}
