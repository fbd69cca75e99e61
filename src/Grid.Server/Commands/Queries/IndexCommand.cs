using System.CommandLine;
using System.CommandLine.Parsing;
using Grid.Admin.Data;
using Grid.Client;
using Grid.Client.Queries;
using Grid.Formats.Queries;
using Grid.Server.Clusters;
using Grid.Server.Commands.Entries;
using Grid.Server.Terminals;

namespace Grid.Server.Commands.Queries;

/// <summary><c>grid index</c>: manages the indexes of a keyspace.</summary>
internal static class IndexCommand
{
    public static Command Create() => new("index", "List, create and drop the indexes that speed up queries.") { List(), Add(), Drop() };

    private static Command List() => WithAction(
        new("list", "List a keyspace's indexes, with their readiness, items and bytes."),
        static async (keyspace, _, json, cancellation) =>
        {
            foreach (KeyspaceIndex index in await new KeyspaceIndexes(keyspace).ListAsync(cancellation))
                Print(index, json);
            return ExitCode.Done;
        });

    private static Command Add()
    {
        Argument<string[]> members = new("MEMBER")
        {
            Description = "The members, such as customer, zip:text, tags[] or lines[].sku.",
            Arity = ArgumentArity.OneOrMore,
            CustomParser = Parse,
        };
        Option<bool> unique = new("--unique") { Description = "Reject writes that would give two entries the same value." };
        Option<bool> force =
            new("--force") { Description = "Try it although it is estimated not to fit. It is dropped if memory runs out." };
        return WithAction(
            new("create", "Create an index unless it exists, and wait until it is built.") { members, unique, force },
            async (keyspace, parsed, json, cancellation) =>
            {
                if (await Members.ResolveAsync(new QuerySource(keyspace, default), parsed.GetValue(members)!, cancellation) is not { } columns)
                    return ExitCode.Usage;
                IndexDefinition definition = new(columns) { Unique = parsed.GetValue(unique) ? new Uniqueness() : null };
                if (!definition.IsValid)
                {
                    Terminal.Note("a unique index cannot have an array.");
                    return ExitCode.Usage;
                }

                KeyspaceIndexes indexes = new(keyspace) { IsForced = parsed.GetValue(force) };
                Print(await indexes.CreateAsync(definition, cancellation), json);
                return ExitCode.Done;
            },
            warnsOfMemory: true);
    }

    private static Command Drop()
    {
        Argument<string> name = new("NAME") { Description = "The index's name, as 'grid index list' shows it." };
        return WithAction(
            new("drop", "Drop an index.") { name },
            async (keyspace, parsed, _, cancellation) =>
            {
                if (await new KeyspaceIndexes(keyspace).DropAsync(parsed.GetValue(name)!, cancellation))
                    return ExitCode.Done;
                Terminal.Note($"the keyspace has no index '{parsed.GetValue(name)}'. 'grid index list' shows its indexes.");
                return ExitCode.No;
            });
    }

    private static Command WithAction(
        Command command, Func<IKeyspace, ParseResult, bool, CancellationToken, Task<int>> action, bool warnsOfMemory = false)
    {
        EntryOptions entry = new();
        entry.AddTo(command);
        command.SetAction((parsed, cancellation) => entry.RunAsync(
            parsed,
            async (cluster, keyspace) =>
            {
                if (warnsOfMemory && await OptionalStatus.ReadAsync(cluster, cancellation) is { } status)
                    UncheckedMemory.Warn(status, Terminal.Note);
                return await action(keyspace, parsed, parsed.GetValue(entry.Json), cancellation);
            },
            cancellation));
        return command;
    }

    private static string[] Parse(ArgumentResult result)
    {
        try
        {
            string[] members = [.. result.Tokens.Select(static token => token.Value)];
            if (new IndexDefinition(
                [.. members.Select(static member => FilterText.MemberAt(FilterText.ParseMember(member).Path, FieldType.Text))]).IsValid)
                return members;
            result.AddError($"An index has at most {IndexDefinition.MaxColumns} members, and at most one of them is an array.");
        }
        catch (FormatException invalid)
        {
            result.AddError(invalid.Message);
        }

        return [];
    }

    private static void Print(KeyspaceIndex index, bool json)
    {
        string state = index.IsReady ? "ready" : "building";
        if (json)
            Terminal.WriteJson(index, oneLine: true);
        else
            Console.Out.WriteLine($"{index.Name}\t{state}\t{index.Items} items\t{index.Bytes} bytes{(index.IsUnique ? "\tunique" : "")}");
    }
}
