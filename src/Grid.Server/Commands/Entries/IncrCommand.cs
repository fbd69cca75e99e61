using System.CommandLine;
using System.Globalization;
using Grid.Server.Formatting;
using Grid.Server.Terminals;

namespace Grid.Server.Commands.Entries;

/// <summary><c>grid incr</c>: adds to a counter.</summary>
internal static class IncrCommand
{
    public static Command Create()
    {
        Argument<string> key = new("KEY") { Description = "The key." };
        Option<long> by = new("--by")
        {
            Description = "The amount to add; negative to subtract.",
            HelpName = "NUMBER",
            DefaultValueFactory = _ => 1,
        };
        Option<TimeSpan?> ttl = new("--ttl")
        {
            Description = "The time to live if the counter is created, such as 500ms, 30s, 15m, 12h or 7d.",
            HelpName = "TIME",
            CustomParser = TimeArguments.ParseDuration,
        };
        EntryOptions entry = new();
        Command incr = new("incr", "Add to a counter and print its new value. A missing key counts as 0.") { key, entry.KeyHex, by, ttl };
        entry.AddTo(incr);
        incr.SetAction((parsed, cancellation) => entry.RunAsync(
            parsed,
            async keyspace =>
            {
                byte[] bytes = EntryText.Parse(parsed.GetValue(key)!, parsed.GetValue(entry.KeyHex), "key");
                long value = await keyspace.IncrementAsync(bytes, parsed.GetValue(by), parsed.GetValue(ttl), cancellationToken: cancellation);
                if (parsed.GetValue(entry.Json))
                    Terminal.WriteJson(new { Value = value });
                else
                    await Console.Out.WriteLineAsync(value.ToString(CultureInfo.InvariantCulture));
                return ExitCode.Done;
            },
            cancellation));
        return incr;
    }
}
