using System.Buffers;
using System.Globalization;
using System.Text;
using System.Text.RegularExpressions;

namespace Grid.Formats.Aof;

/// <summary>
/// The manifest of a multi-part append-only log of Redis 7 or Valkey. Each line has the form <c>file NAME seq NUMBER type b|i|h</c>.
/// </summary>
/// <param name="Files">The base file, if any, and then the incremental files, in reading order. History files are omitted.</param>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed partial record AofManifest(IReadOnlyList<string> Files)
{
    private const int LineLengthMax = 1024;

    /// <summary>Parses a manifest.</summary>
    /// <exception cref="AofFormatException">A line is malformed, or a file name points outside the folder.</exception>
    public static AofManifest Parse(string text)
    {
        ArgumentNullException.ThrowIfNull(text);
        string? basis = null;
        SortedDictionary<long, string> commands = [];
        int number = 0;
        foreach (string raw in text.TrimStart('\uFEFF').Split('\n'))
        {
            number++;
            string line = raw.Trim();
            if (line.Length == 0 || line[0] == '#')
                continue;
            (string name, long sequence, string type) = ParseLine(line, number);
            if (type == "b")
                basis = basis is null ? name : throw Wrong(number, "a second base file");
            else if (type == "i" && !commands.TryAdd(sequence, name))
                throw Wrong(number, $"a second file with sequence number {sequence}");
        }

        return new AofManifest(basis is null ? [.. commands.Values] : [basis, .. commands.Values]);
    }

    private static (string Name, long Sequence, string Type) ParseLine(string line, int number)
    {
        List<string> words = Words(line);
        string? name = null, type = null;
        long sequence = 0;
        for (int i = 0; i + 1 < words.Count; i += 2)
        {
            switch (words[i])
            {
                case "file":
                    name = words[i + 1];
                    break;
                case "seq":
                    if (!long.TryParse(words[i + 1], NumberStyles.None, CultureInfo.InvariantCulture, out sequence))
                        throw Wrong(number, $"'{words[i + 1]}' is not a sequence number");
                    break;
                case "type":
                    type = words[i + 1];
                    break;
            }
        }

        if (line.Length > LineLengthMax || words.Count % 2 != 0 || name is null || sequence == 0 || type is not ("b" or "i" or "h"))
            throw Wrong(number, "'file NAME seq NUMBER type b|i|h' is expected");
        if (name.Length == 0 || name is "." or ".." || Path.GetFileName(name) != name)
            throw Wrong(number, $"'{name}' is not the name of a file in this folder");
        return (name, sequence, type);
    }

    /// <summary>
    /// Splits a line at whitespace. A quoted word can contain spaces and the escapes <c>\"</c>, <c>\\</c> and <c>\xNN</c>.
    /// </summary>
    private static List<string> Words(string line) =>
        [.. Word().Matches(line).Select(static word => word.Groups["quoted"].Success ? Unquote(word.Groups["quoted"].Value) : word.Value)];

    private static string Unquote(string quoted)
    {
        byte[] bytes = Encoding.UTF8.GetBytes(quoted);
        int length = 0;
        for (int at = 0; at < bytes.Length; at++)
        {
            byte value = bytes[at];
            if (value == '\\' && at + 3 < bytes.Length && bytes[at + 1] == 'x' && Convert.FromHexString(bytes.AsSpan(at + 2, 2), bytes.AsSpan(length, 1), out _, out _) == OperationStatus.Done)
                at += 3;
            else
                bytes[length] = value == '\\' && at + 1 < bytes.Length ? bytes[++at] : value;
            length++;
        }

        return Encoding.UTF8.GetString(bytes, 0, length);
    }

    [GeneratedRegex("""\"(?<quoted>(?:\\.|[^\"\\])*)\"|\S+""")]
    private static partial Regex Word();

    private static AofFormatException Wrong(int line, string what) => new(PayloadFault.Corrupt, $"line {line} of the manifest: {what}", 0);
}
