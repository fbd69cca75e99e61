using System.CommandLine;
using System.Text;
using Grid.Client;
using Grid.Server.Formatting;
using Grid.Server.Terminals;

namespace Grid.Server.Commands.Entries;

/// <summary><c>grid set</c>: writes one value.</summary>
internal static class SetCommand
{
    public static Command Create()
    {
        Argument<string> key = new("KEY") { Description = "The key." };
        Argument<string> value = new("VALUE") { Description = "The value, or - to read it from standard input." };
        Option<bool> hex = new("--hex") { Description = "Interpret VALUE as hexadecimal." };
        Option<TimeSpan?> ttl = new("--ttl")
        {
            Description = "The time to live, such as 500ms, 30s, 15m, 12h or 7d.",
            HelpName = "TIME",
            CustomParser = TimeArguments.ParseDuration,
        };
        Option<bool> keepTtl = new("--keep-ttl") { Description = "Keep the entry's current expiry time." };
        Option<bool> ifAbsent = new("--if-absent") { Description = "Write only if the key does not exist." };
        Option<bool> ifPresent = new("--if-present") { Description = "Write only if the key exists." };
        Option<ulong?> ifVersion = new("--if-version")
        {
            Description = "Write only if the entry has this version. From JSON, use versionText, because parsers can round the number.",
            HelpName = "VERSION",
        };
        EntryOptions entry = new();
        Command set = new("set",
            "Write a value. Exits with code 4 if the condition is not met.")
        { key, value, entry.KeyHex, hex, ttl, keepTtl, ifAbsent, ifPresent, ifVersion };
        entry.AddTo(set);
        set.Validators.Add(result =>
        {
            if (new[] { result.GetValue(ifAbsent), result.GetValue(ifPresent), result.GetValue(ifVersion) is not null }.Count(chosen => chosen) > 1)
                result.AddError("--if-absent, --if-present and --if-version are mutually exclusive.");
            if (result.GetValue(keepTtl) && result.GetResult(ttl) is not null)
                result.AddError("--ttl and --keep-ttl are mutually exclusive.");
        });
        set.SetAction((parsed, cancellation) => entry.RunAsync(
            parsed,
            async keyspace =>
            {
                byte[] keyBytes = EntryText.Parse(parsed.GetValue(key)!, parsed.GetValue(entry.KeyHex), "key");
                byte[] valueBytes = await ReadValueAsync(parsed.GetValue(value)!, parsed.GetValue(hex), cancellation);
                SetOptions options = new()
                {
                    When = parsed.GetValue(ifAbsent) ? SetWhen.Absent : parsed.GetValue(ifPresent) ? SetWhen.Present : parsed.GetValue(ifVersion) is null ? SetWhen.Always : SetWhen.Version,
                    Version = parsed.GetValue(ifVersion) ?? 0,
                    TimeToLive = parsed.GetValue(ttl),
                    KeepTimeToLive = parsed.GetValue(keepTtl),
                };
                SetResult done = await keyspace.SetAsync(keyBytes, valueBytes, options, cancellationToken: cancellation);
                if (parsed.GetValue(entry.Json))
                    Terminal.WriteJson(new { done.Applied, done.Version, VersionText = $"{done.Version}" });
                else if (done.Applied)
                    await Console.Out.WriteLineAsync($"OK, version {done.Version}");
                else
                    Terminal.Note("the condition was not met; nothing was changed.");
                return done.Applied ? ExitCode.Done : ExitCode.No;
            },
            cancellation));
        return set;
    }

    private static async Task<byte[]> ReadValueAsync(string value, bool hex, CancellationToken cancellation)
    {
        if (value != "-")
            return EntryText.Parse(value, hex, "value");
        await using Stream input = Console.OpenStandardInput();
        return await ReadAsync(input, hex, cancellation);
    }

    /// <summary>Reads a value from standard input, as raw bytes or in the hexadecimal format of 'grid get --hex'.</summary>
    internal static async Task<byte[]> ReadAsync(Stream input, bool hex, CancellationToken cancellation)
    {
        // Two digits per byte, plus a line ending.
        int lengthMax = hex ? (2 * GridLimits.ValueBytesMax) + 2 : GridLimits.ValueBytesMax;
        using MemoryStream bytes = new();
        byte[] piece = new byte[64 << 10];
        int read;
        while ((read = await input.ReadAsync(piece, cancellation)) > 0)
        {
            if (bytes.Length + read > lengthMax)
                throw new CommandException(ExitCode.Usage,
                    $"the value on standard input is longer than the limit of {GridLimits.ValueBytesMax >> 20} MiB.");
            bytes.Write(piece, 0, read);
        }

        return hex ? EntryText.Parse(Encoding.ASCII.GetString(bytes.ToArray()).Trim(), hex, "value") : bytes.ToArray();
    }
}
