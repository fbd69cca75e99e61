using System.CommandLine;

namespace Grid.Server.Commands.Transfer.Rows;

/// <summary>The values of the <c>--format</c> option.</summary>
internal enum FileFormat
{
    Rdb,
    Csv,
    Tsv,
    Jsonl,
}

/// <summary>The <c>--format</c> option of <c>grid import</c> and <c>grid export</c>.</summary>
internal sealed class FormatOption : Option<FileFormat?>
{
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
                $"{ignored.Name} does not apply to the format {format.ToString().ToLowerInvariant()}. Omit it, or specify another --format.");
        }
    }

    public FileFormat FormatOf(ParseResult parsed, string path) => parsed.GetValue(this) ?? Path.GetExtension(path).ToUpperInvariant() switch
    {
        ".CSV" => FileFormat.Csv,
        ".TSV" => FileFormat.Tsv,
        ".JSONL" or ".NDJSON" => FileFormat.Jsonl,
        _ => FileFormat.Rdb,
    };
}
