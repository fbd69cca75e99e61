using System.CommandLine;
using Grid.Client;

namespace Grid.Server.Commands.Transfer;

/// <summary>The options shared by the commands that write entries in bulk.</summary>
internal sealed class WritingOptions
{
    private readonly Option<int> _concurrency = new("--concurrency")
    {
        Description = "The maximum number of writes in flight, 1 to 60,000.",
        HelpName = "NUMBER",
        DefaultValueFactory = _ => 4096,
    };
    private readonly Option<Durability?> _durability = new("--durability")
    {
        Description = "The durability of the writes: Replicated (default), Persisted or Primary.",
        HelpName = "DURABILITY",
    };
    private readonly Option<bool> _entriesOnly = new("--entries-only")
    {
        Description = "Write only the entries, without the keyspaces' indexes, limits and single-shard settings.",
    };

    public WritingOptions() => _concurrency.Validators.Add(result =>
    {
        if (result.Tokens.Count > 0 && result.GetValue(_concurrency) is not (>= 1 and <= 60_000))
            result.AddError("--concurrency must be between 1 and 60,000.");
    });

    public void AddTo(Command command)
    {
        command.Add(_concurrency);
        command.Add(_durability);
        command.Add(_entriesOnly);
    }

    public bool IsEntriesOnly(ParseResult parsed) => parsed.GetValue(_entriesOnly);

    public int Concurrency(ParseResult parsed) => parsed.GetValue(_concurrency);

    public Durability? Durability(ParseResult parsed) => parsed.GetValue(_durability);
}
