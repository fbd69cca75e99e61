using System.Text;
using System.Text.Json;
using Microsoft.Extensions.Configuration;

namespace Grid.Server.Configuration;

/// <summary>
/// Reads the configuration file: JSON with optional comments and trailing commas, in any common Unicode encoding. Each error is reported as
/// one sentence with the cause and line number.
/// </summary>
internal static class SettingsFile
{
    /// <summary>The maximum file size. It guards against a wrong file or an endless stream.</summary>
    private const int BytesMax = 4 << 20;

    private static readonly UTF8Encoding Strict = new(encoderShouldEmitUTF8Identifier: false, throwOnInvalidBytes: true);

    /// <summary>
    /// Returns the keys (<c>Section:Name</c>) and their values as text. A <c>null</c> value is omitted, so the default applies.
    /// </summary>
    /// <param name="path">The file path.</param>
    /// <exception cref="CommandException">The file is unreadable or is not a JSON object.</exception>
    public static Dictionary<string, string?> Read(string path)
    {
        byte[] content = Load(path);
        try
        {
            return Parse(content);
        }
        catch (FormatException wrong)
        {
            throw Refused(path, wrong.Message, wrong);
        }
    }

    /// <summary>Returns the values that a .NET host reads from a file. Its parser is stricter about encodings and nulls.</summary>
    /// <exception cref="CommandException">The file is unreadable or is not a JSON object.</exception>
    public static Dictionary<string, string?> ReadAsApplication(string path)
    {
        if (!Path.Exists(path))
            throw new CommandException(ExitCode.Usage, $"{path} does not exist. Specify the application's settings file with --config.");

        // This parser's errors name the line and the remedy.
        _ = Read(path);
        try
        {
            using MemoryStream content = new(Load(path));
            IConfigurationRoot root = new ConfigurationBuilder().AddJsonStream(content).Build();
            IConfigurationProvider provider = root.Providers.Single();
            return root.AsEnumerable().Where(pair => provider.TryGet(pair.Key, out _)).ToDictionary(StringComparer.OrdinalIgnoreCase);
        }
        catch (Exception rejected) when (rejected is JsonException or FormatException)
        {
            string reason = rejected.Message.TrimEnd('.');
            throw Refused(path, $"the JSON parser of .NET applications rejects it ({reason}). Save it as UTF-8, with each key once", rejected);
        }
    }

    /// <summary>Parses the contents of a configuration file.</summary>
    /// <exception cref="FormatException">The content is not a JSON object. The message has no trailing period.</exception>
    internal static Dictionary<string, string?> Parse(byte[] content) => SettingsJson.Parse(ToUtf8(content, out bool isComplete), isComplete);

    private static byte[] Load(string path)
    {
        if (Directory.Exists(path))
            throw Refused(path, "it is a directory. Mounting a missing file into a container creates a directory; create the file first");
        try
        {
            using FileStream file = new(path, FileMode.Open, FileAccess.Read, FileShare.ReadWrite | FileShare.Delete);
            using MemoryStream content = new();
            byte[] part = new byte[16 << 10];
            while (file.Read(part) is > 0 and int read)
            {
                content.Write(part, 0, read);
                if (content.Length > BytesMax)
                    throw Refused(path, $"it is larger than the limit of {BytesMax >> 20} MiB");
            }

            return content.ToArray();
        }
        catch (FileNotFoundException missing)
        {
            throw new CommandException(ExitCode.Usage,
                $"The configuration file {path} does not exist. Specify another file with --config, or omit --config to use " +
                $"{ServerConfiguration.FileName} in the current directory.", missing);
        }
        catch (UnauthorizedAccessException forbidden)
        {
            throw Refused(path, $"user {Environment.UserName} does not have read permission. Grant it with chmod or chown", forbidden);
        }
        catch (IOException failure)
        {
            throw Refused(path, failure.Message.TrimEnd('.'), failure);
        }
    }

    /// <summary>Converts the content to UTF-8, replacing invalid byte sequences with U+FFFD.</summary>
    private static byte[] ToUtf8(byte[] content, out bool isComplete)
    {
        isComplete = true;
        (Encoding encoding, int mark) = EncodingOf(content);
        try
        {
            string text = encoding is UTF8Encoding ? Strict.GetString(content, mark, content.Length - mark) : encoding.GetString(content, mark, content.Length - mark);
            return Encoding.UTF8.GetBytes(text);
        }
        catch (DecoderFallbackException)
        {
            isComplete = false;
            return Encoding.UTF8.GetBytes(Encoding.UTF8.GetString(content, mark, content.Length - mark));
        }
    }

    /// <summary>
    /// Detects the encoding from the byte order mark, or else from zero bytes next to the first character, which is ASCII in JSON.
    /// </summary>
    internal static (Encoding Encoding, int MarkBytes) EncodingOf(ReadOnlySpan<byte> content) => content switch
    {
        [0xEF, 0xBB, 0xBF, ..] => (Encoding.UTF8, 3),
        [0xFF, 0xFE, 0, 0, ..] => (Encoding.UTF32, 4),
        [0, 0, 0xFE, 0xFF, ..] => (new UTF32Encoding(bigEndian: true, byteOrderMark: true), 4),
        [0xFF, 0xFE, ..] => (Encoding.Unicode, 2),
        [0xFE, 0xFF, ..] => (Encoding.BigEndianUnicode, 2),
        [not 0, 0, not 0, ..] => (Encoding.Unicode, 0),
        [0, not 0, ..] => (Encoding.BigEndianUnicode, 0),
        _ => (Encoding.UTF8, 0),
    };

    private static CommandException Refused(string path, string why, Exception? cause = null) => new(ExitCode.Usage, $"{path} cannot be read: {why}.", cause);
}
