using System.CommandLine;
using Grid.Admin.Data;
using Grid.Client;
using Grid.Client.Queries;
using Grid.Formats.Queries;
using Grid.Server.Commands.Entries;
using Grid.Server.Formatting;
using Grid.Server.Terminals;

namespace Grid.Server.Commands.Queries;

/// <summary><c>grid query</c>: lists the entries that match a filter.</summary>
internal static class QueryCommand
{
    public static Command Create()
    {
        Argument<string?> filter = new("FILTER") { Description = "The condition, such as \"customer = 'ada' and total > 100\".", Arity = ArgumentArity.ZeroOrOne };
        Option<string[]> orderBy =
            new("--order-by") { Description = "Sort by this member, such as total or zip:text. Can be repeated.", HelpName = "MEMBER" };
        Option<bool> descending = new("--descending") { Description = "Reverse the order." };
        Option<int?> limit = new("--limit") { Description = "The maximum number of entries.", HelpName = "NUMBER" };
        Option<bool> count = new("--count") { Description = "Print only the number of matching entries." };
        Option<bool> explain = new("--explain") { Description = "Print only the index that the query would use." };
        EntryOptions entry = new();
        Command query = new("query", "List the JSON values and hashes that match a filter, one per line, as a tab-separated key and value.")
        { filter, orderBy, descending, limit, count, explain };
        entry.AddTo(query);
        query.Validators.Add(result =>
        {
            try
            {
                if (result.Errors.Any())
                    return;
                if (result.GetValue(limit) < 1)
                    result.AddError("--limit must be at least 1.");
                QueryOrder[] order = [.. (result.GetValue(orderBy) ?? [])
                    .Select(static member => new QueryOrder(FilterText.MemberAt(FilterText.ParseOrder(member).Path, FieldType.Text), false))];
                PreparedQuery.Validated(new Query(FilterText.Parse(result.GetValue(filter) ?? "")) { Order = order }.Encode());
            }
            catch (Exception invalid) when (invalid is FormatException or NotSupportedException)
            {
                result.AddError(invalid.Message);
            }
        });
        query.SetAction((parsed, cancellation) => entry.RunAsync(
            parsed,
            async keyspace =>
            {
                QuerySource source = new(keyspace, default);
                if (await Members.ResolveAsync(source, parsed.GetValue(orderBy) ?? [], cancellation) is not { } order)
                    return ExitCode.Usage;
                QueryBuilder builder = new()
                {
                    Filter = FilterText.Parse(parsed.GetValue(filter) ?? ""),
                    Order = [.. order.Select(member => new QueryOrder(member, parsed.GetValue(descending)))],
                    Limit = parsed.GetValue(limit),
                };
                QueryResults<QueryRow> rows = source.Rows(builder);
                bool json = parsed.GetValue(entry.Json);
                if (parsed.GetValue(explain))
                    Print(await rows.ExplainAsync(cancellation), json);
                else if (parsed.GetValue(count))
                    Console.Out.WriteLine(await source.CountAsync(builder with { Limit = null }, cancellation));
                else
                    await PrintAsync(rows, json, cancellation);
                return ExitCode.Done;
            },
            cancellation));
        return query;
    }

    private static async Task PrintAsync(QueryResults<QueryRow> rows, bool json, CancellationToken cancellation)
    {
        await foreach (QueryRow row in rows.WithCancellation(cancellation))
        {
            byte[] value = RowJson.Of(row, contract: null);
            if (json)
                Terminal.WriteJson(EntryJson.Of(row.Key, value, true, row.Version, null), oneLine: true);
            else
                Console.Out.WriteLine($"{EntryText.Line(row.Key)}\t{EntryText.ValueLine(value)}");
        }
    }

    private static void Print(QueryPlan plan, bool json)
    {
        if (json)
            Terminal.WriteJson(plan);
        else
            Console.Out.WriteLine($"Index: {plan.Index ?? "none"}. {plan.IndexedShards} shards use an index, and {plan.ScannedShards} read all of their entries.");
    }
}
