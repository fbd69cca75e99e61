using System.CommandLine;
using System.Globalization;
using System.Text;
using Grid.Client.Keyspaces;
using Grid.Server.Commands.Entries;
using Grid.Server.Transfer.Rows;

namespace Grid.Server.Commands.Transfer;

/// <summary>The options of <c>grid import</c> for CSV and JSON Lines.</summary>
internal sealed class RowOptions
{
    private readonly Option<string?> _keyspace = new("--keyspace", "-k")
    {
        Description = "CSV and JSON Lines: the keyspace that receives the rows.",
        HelpName = "NAME",
    };
    private readonly Option<string?> _key = new("--key")
    {
        Description = "CSV and JSON Lines: the column or member with each row's key. Omit it for a file from grid export.",
        HelpName = "COLUMN",
    };
    private readonly Option<DuplicatePolicy> _duplicates = new("--duplicates")
    {
        Description = "CSV and JSON Lines: the row to use if a key is repeated. Default: fail, and write nothing.",
        HelpName = "fail|first|last",
    };
    private readonly Option<string?> _encoding = new("--encoding")
    {
        Description = "CSV and JSON Lines: the encoding of a file that is not Unicode, such as windows-1252 or shift_jis.",
        HelpName = "NAME",
    };
    private readonly Option<string[]> _types = new("--type")
    {
        Description = $"CSV: the type of a column: {ColumnType.Names}. Can be repeated. Default: inferred from all rows.",
        HelpName = "COLUMN=TYPE",
    };
    private readonly Option<string[]> _names = new("--rename")
    {
        Description = "CSV: the name of a column in the JSON values. Can be repeated.",
        HelpName = "COLUMN=NAME",
    };
    private readonly Option<DecimalMark?> _decimal = new("--decimal")
    {
        Description = "CSV: the decimal mark. With this option, numbers can also have thousands separators.",
        HelpName = "point|comma",
    };
    private readonly Option<string?> _null = new("--null")
    {
        Description = @"CSV: the text that stands for a missing value. Default: NULL or \N, if a column that is not text has it.",
        HelpName = "TEXT",
    };

    private readonly Option<string?> _separator = new("--separator")
    {
        Description = "CSV: the character between cells, or 'tab'. Default: the comma, semicolon, tab or vertical bar in the header.",
        HelpName = "CHARACTER",
    };
    private readonly Option<int?> _headerLine = new("--header-line")
    {
        Description = "CSV: the line with the column names. Default: the first one that has the key column.",
        HelpName = "NUMBER",
    };

    public Option[] All => [_keyspace, _key, _duplicates, _encoding, .. ForCsv];

    private Option[] ForCsv => [_types, _names, _decimal, _null, _separator, _headerLine];

    /// <summary>There is no default for a real import, because keys such as 1 and 2 could replace unrelated entries.</summary>
    public string KeyspaceOf(ParseResult parsed, bool isDryRun)
    {
        string name = parsed.GetValue(_keyspace)
            ?? (isDryRun ? EntryOptions.DefaultKeyspace : throw Invalid("specify the keyspace that receives the rows with --keyspace."));
        try
        {
            Checks.KeyspaceName(name);
            return name;
        }
        catch (ArgumentException outside)
        {
            throw CommandException.Usage(outside);
        }
    }

    /// <exception cref="CommandException">An option is not valid.</exception>
    public RowSettings Read(ParseResult parsed, FileFormat format)
    {
        if (format == FileFormat.Jsonl)
            FormatOption.Reject(parsed, format, ForCsv);
        if (parsed.GetValue(_headerLine) < 1)
            throw Invalid("--header-line must be at least 1.");
        RowSettings settings = new()
        {
            Key = parsed.GetValue(_key)?.Trim() switch
            {
                "" => throw Invalid("--key is empty; expected the name of a column."),
                ExportColumns.Key => null,
                var column => column,
            },
            Duplicates = parsed.GetValue(_duplicates),
            Encoding = parsed.GetValue(_encoding) is { } encoding ? EncodingOf(encoding) : null,
            Decimal = parsed.GetValue(_decimal),
            Null = parsed.GetValue(_null),
            HeaderLine = parsed.GetValue(_headerLine),
            Separator = parsed.GetValue(_separator) switch
            {
                null => null,
                "tab" or @"\t" => '\t',
                [('\t' or (> ' ' and <= '~' and not '"')) and char character] => character,
                _ => throw Invalid("--separator must be 'tab', or one ASCII character other than a quote or a space."),
            },
        };
        foreach ((string column, string type) in PairsOf(parsed, _types))
        {
            settings.Types[column] = ColumnType.Parse(type)
                ?? throw Invalid($"--type {column}={type}: expected {ColumnType.Names}, with a FORMAT such as d/M/yyyy or 'yyyy-MM-dd HH:mm'.");
        }

        foreach ((string column, string name) in PairsOf(parsed, _names))
            settings.Names[column] = name;
        return settings;
    }

    private static CommandException Invalid(string message) => new(ExitCode.Usage, message);

    private static IEnumerable<(string Column, string Value)> PairsOf(ParseResult parsed, Option<string[]> option) =>
        (parsed.GetValue(option) ?? []).Select(pair => pair.LastIndexOf('=') is > 0 and int equals && equals < pair.Length - 1
            ? (pair[..equals].Trim(), pair[(equals + 1)..].Trim())
            : throw Invalid($"{option.Name} {pair}: expected {option.HelpName}."));

    private static Encoding EncodingOf(string name)
    {
        Encoding.RegisterProvider(CodePagesEncodingProvider.Instance);
        try
        {
            string number = name.StartsWith("cp", StringComparison.OrdinalIgnoreCase) ? name[2..] : name;
            return int.TryParse(number, CultureInfo.InvariantCulture, out int page) ? Encoding.GetEncoding(page) : Encoding.GetEncoding(name);
        }
        catch (Exception unknown) when (unknown is ArgumentException or NotSupportedException)
        {
            throw Invalid($"--encoding {name} is unknown. Use a name such as utf-8, windows-1252 or shift_jis, or the number of a code page.");
        }
    }
}
