using System.CommandLine;
using System.Text;
using System.Text.RegularExpressions;
using Grid.Node.Files;
using Grid.Server.Terminals;
using Grid.Server.Transfer;
using Grid.Server.Transfer.Rows;

namespace Grid.Server.Commands.Transfer;

/// <summary>The <c>--format</c> option of <c>grid import</c> and <c>grid export</c>.</summary>
internal sealed partial class FormatOption : Option<FileFormat?>
{
    private const int SignatureBytes = 16;

    public FormatOption()
        : base("--format")
    {
        Description = "The format of the file. Default: by its extension (.csv, .tsv, .jsonl or .ndjson), or else rdb.";
        HelpName = "rdb|csv|tsv|jsonl";
    }

    /// <summary>Rejects options that the format would ignore.</summary>
    /// <exception cref="CommandException">One of the options is specified.</exception>
    public static void Reject(ParseResult parsed, FileFormat format, params IEnumerable<Option> options)
    {
        if (options.FirstOrDefault(option => parsed.GetResult(option) is { Implicit: false }) is { } ignored)
        {
            throw new CommandException(ExitCode.Usage,
                $"{ignored.Name} does not apply to the format {NameOf(format)}. Omit it, or specify another --format.");
        }
    }

    /// <summary>Returns the format of an export. The file's name does not select it, because scripts rely on RDB under any name.</summary>
    public FileFormat OutputFormatOf(ParseResult parsed, string path, Action<string> warn)
    {
        if (parsed.GetValue(this) is { } chosen)
            return chosen;
        if (FormatOfExtension(path) is not FileFormat.Rdb and var named)
            warn($"warning: {path} will be an RDB file. For rows, add --format {NameOf(named)}. To hide this warning, add --format rdb.");
        return FileFormat.Rdb;
    }

    /// <summary>Returns the format of a file to import. Its content overrides its extension, because an RDB export can have any name.</summary>
    /// <exception cref="CommandException">The file cannot be read.</exception>
    public FileFormat InputFormatOf(ParseResult parsed, string path)
    {
        if (parsed.GetValue(this) is { } chosen)
            return chosen;
        FileFormat named = FormatOfExtension(path);
        return named != FileFormat.Rdb && HasRdbSignature(GivenPath.Full(path, "FILE")) ? FileFormat.Rdb : named;
    }

    private static string NameOf(FileFormat format) => format.ToString().ToLowerInvariant();

    private static FileFormat FormatOfExtension(string path) => Path.GetExtension(path).ToUpperInvariant() switch
    {
        ".CSV" => FileFormat.Csv,
        ".TSV" => FileFormat.Tsv,
        ".JSONL" or ".NDJSON" => FileFormat.Jsonl,
        _ => FileFormat.Rdb,
    };

    private static bool HasRdbSignature(string path)
    {
        try
        {
            // A pipe can be read only once.
            if (FileStatus.Of(path).Kind != FileKind.Regular)
                return false;
            using FileStream file = ImportSource.OpenFile(path);
            Span<byte> start = stackalloc byte[SignatureBytes];
            int length = file.ReadAtLeast(start, start.Length, throwOnEndOfStream: false);
            return RdbSignature().IsMatch(Encoding.Latin1.GetString(start[..length]));
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            throw new CommandException(ExitCode.Usage, $"{path} cannot be read: {failure.Message}", failure);
        }
    }

    /// <summary>Matches an RDB header with its first opcode, a VCS envelope, or the first command of an append-only file.</summary>
    [GeneratedRegex(@"^((REDIS[0-9]{4}|VALKEY[0-9]{3})[\xF5-\xFF]|VCS\x01|\*[0-9]+\r\n\$[0-9])")]
    private static partial Regex RdbSignature();
}
