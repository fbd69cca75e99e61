using System.CommandLine;
using System.CommandLine.Parsing;
using System.Runtime.CompilerServices;
using Grid.Admin.Data;
using Grid.Admin.Queues;
using Grid.Client;
using Grid.Server.Terminals;

namespace Grid.Server.Commands.Queues;

/// <summary>The subcommands of <c>grid queue</c> that list, replay and discard dead letters.</summary>
internal static class DeadLetterCommands
{
    private const int PageSize = 100;

    public static Command List()
    {
        QueueOptions options = new();
        Option<StreamEntryId> after = new("--after")
        {
            Description = "Start after this dead letter.",
            HelpName = "ID",
            CustomParser = static result => ParseIds(result).FirstOrDefault(),
        };
        Option<int> limit = QueueOptions.CreateLimit("dead letters");
        Option<bool> details = new("--details") { Description = "Also print the stack traces, and the payloads in full." };
        Command command = new("dead-letters", "List a queue's dead letters: ID, time, job or stream, error and payload.")
        {
            after, limit, details,
        };
        options.AddTo(command);
        command.SetAction((parsed, cancellation) => options.RunAsync(parsed, async (cluster, name) =>
        {
            IInspectedQueue queue = name!.Value.Open(cluster.Grid);
            int listed = 0;
            StreamEntryId last = default;
            await foreach (QueueDeadLetter letter in ReadAsync(queue, parsed.GetValue(after), parsed.GetValue(limit) + 1L, cancellation))
            {
                if (listed++ == parsed.GetValue(limit))
                {
                    Terminal.Note($"there are more dead letters. Continue with --after {last}, or raise --limit.");
                    break;
                }

                Print(letter, parsed.GetValue(options.Json), parsed.GetValue(details));
                last = letter.Id;
            }

            if (listed == 0)
                await options.RequireDataAsync(cluster.Grid, name.Value, cancellation);
            return ExitCode.Done;
        }, cancellation));
        return command;
    }

    public static Command Replay() =>
        Change(new("replay", "Have dead letters delivered again."), "Replayed", static (queue, id, token) => queue.ReplayAsync(id, token));

    public static Command Discard() =>
        Change(new("discard", "Delete dead letters permanently."), "Discarded", static (queue, id, token) => queue.DiscardAsync(id, token));

    private static Command Change(Command command, string done, Func<IInspectedQueue, StreamEntryId, CancellationToken, Task<bool>> change)
    {
        QueueOptions options = new();
        Argument<StreamEntryId[]> ids = new("ID")
        {
            Description = "The dead letters' IDs.",
            Arity = ArgumentArity.ZeroOrMore,
            CustomParser = ParseIds,
        };
        Option<bool> all = new("--all") { Description = "Select all dead letters that the queue has now." };
        options.AddTo(command);
        command.Add(ids);
        command.Add(all);
        command.Validators.Add(result =>
        {
            if (result.GetValue(all) == (result.GetResult(ids)?.Tokens.Count > 0))
                result.AddError("Specify either the IDs of dead letters or --all.");
        });
        command.SetAction((parsed, cancellation) => options.RunAsync(parsed, async (cluster, name) =>
        {
            IInspectedQueue queue = name!.Value.Open(cluster.Grid);
            StreamEntryId[] selected = parsed.GetValue(all) ? await ListIdsAsync(queue, cancellation) : parsed.GetValue(ids)!;
            if (selected.Length == 0)
                await options.RequireDataAsync(cluster.Grid, name.Value, cancellation);
            List<string> problems = [];
            foreach ((int index, StreamEntryId id) in selected.Index())
            {
                try
                {
                    if (!await change(queue, id, cancellation))
                        problems.Add($"dead letter {id} does not exist. It may already have been replayed or discarded.");
                }
                catch (GridConflictException refused)
                {
                    problems.Add(QueueText.Escape(refused.Message));
                }
                catch (Exception) when (index > problems.Count)
                {
                    Terminal.Note($"{done.ToLowerInvariant()} {index - problems.Count} of {selected.Length} dead letters before {id}.");
                    throw;
                }
            }

            int changed = selected.Length - problems.Count;
            if (parsed.GetValue(options.Json))
                Terminal.WriteJson(new { Changed = changed, Problems = problems });
            else
                Console.Out.WriteLine($"{done} {Amounts.Count(changed)} dead letter{(changed == 1 ? "" : "s")}.");
            problems.ForEach(Terminal.Note);
            return problems.Count == 0 ? ExitCode.Done : ExitCode.No;
        }, cancellation));
        return command;
    }

    private static StreamEntryId[] ParseIds(ArgumentResult result)
    {
        List<StreamEntryId> ids = [];
        foreach (string text in result.Tokens.Select(static token => token.Value).Distinct())
        {
            if (StreamEntryId.TryParse(text, out StreamEntryId id))
                ids.Add(id);
            else
                result.AddError($"'{text}' is not the ID of a dead letter. 'grid queue dead-letters' lists them in its first column.");
        }

        return [.. ids];
    }

    /// <summary>
    /// Lists the IDs before the first change, because a replayed item that fails again would otherwise be replayed forever.
    /// </summary>
    private static async Task<StreamEntryId[]> ListIdsAsync(IInspectedQueue queue, CancellationToken cancellation)
    {
        QueueStatus status = await queue.GetStatusAsync(cancellation);
        return await ReadAsync(queue, after: default, status.DeadLetters, cancellation)
            .Select(static letter => letter.Id)
            .ToArrayAsync(cancellation);
    }

    private static async IAsyncEnumerable<QueueDeadLetter> ReadAsync(
        IInspectedQueue queue, StreamEntryId after, long limit, [EnumeratorCancellation] CancellationToken cancellation)
    {
        for (long left = limit; left > 0;)
        {
            IReadOnlyList<QueueDeadLetter> page = await queue.GetDeadLettersAsync(after, (int)Math.Min(left, PageSize), cancellation);
            if (page.Count == 0)
                yield break;
            foreach (QueueDeadLetter letter in page)
                yield return letter;
            left -= page.Count;
            after = page[^1].Id;
        }
    }

    private static void Print(QueueDeadLetter letter, bool json, bool hasDetails)
    {
        ReadOnlySpan<byte> payload = letter.Payload.Span;
        if (json)
        {
            string? text = StoredText.TryText(payload);
            string? base64 = text is null ? Convert.ToBase64String(payload) : null;
            var shown = new
            {
                Id = $"{letter.Id}",
                letter.FailedAt,
                letter.Subject,
                letter.Error,
                letter.ErrorDetails,
                Payload = text,
                PayloadBase64 = base64,
                letter.PayloadText,
            };
            Terminal.WriteJson(shown, oneLine: true);
            return;
        }

        string cells = $"{letter.Id}\t{QueueText.Time(letter.FailedAt)}\t{QueueText.Escape(letter.Subject)}\t{QueueText.Escape(letter.Error)}";
        Console.Out.WriteLine($"{cells}\t{QueueText.Payload(letter.ReadablePayload.Span, inFull: hasDetails)}");
        if (!hasDetails || letter.ErrorDetails is null)
            return;
        foreach (string line in letter.ErrorDetails.ReplaceLineEndings("\n").Split('\n'))
            Console.Out.WriteLine($"    {QueueText.Escape(line)}");
    }
}
