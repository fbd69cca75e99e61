using System.CommandLine;
using Grid.Server.Formatting;
using Grid.Server.Terminals;

namespace Grid.Server.Commands.Entries;

/// <summary><c>grid del</c>: removes keys.</summary>
internal static class DelCommand
{
    public static Command Create()
    {
        Argument<string[]> keys = new("KEY") { Description = "The keys.", Arity = ArgumentArity.OneOrMore };
        EntryOptions entry = new();
        Command del = new("del", "Delete keys and print how many existed. Exits with code 4 if none existed.") { keys, entry.KeyHex };
        entry.AddTo(del);
        del.SetAction((parsed, cancellation) => entry.RunAsync(
            parsed,
            async keyspace =>
            {
                ReadOnlyMemory<byte>[] bytes = [.. parsed.GetValue(keys)!.Select(key => (ReadOnlyMemory<byte>)EntryText.Parse(key, parsed.GetValue(entry.KeyHex), "key"))];
                int deleted = await keyspace.DeleteManyAsync(bytes, cancellationToken: cancellation);
                if (parsed.GetValue(entry.Json))
                    Terminal.WriteJson(new { Deleted = deleted });
                else
                    await Console.Out.WriteLineAsync($"{deleted} deleted");
                return deleted > 0 ? ExitCode.Done : ExitCode.No;
            },
            cancellation));
        return del;
    }
}
