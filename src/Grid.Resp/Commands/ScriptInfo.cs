using System.Globalization;
using System.Text;
using Grid.Client.Contracts.Operator;
using Grid.Commands.Transactions;
using Grid.Formats.Commands;
using Grid.Resp.Protocol;
using Grid.Resp.Sessions;

namespace Grid.Resp.Commands;

/// <summary>INFO in a script. The port's own section Keyspace would wait for the script's shard, so the silos count the keys instead.</summary>
internal static class ScriptInfo
{
    private const string Keyspace = "keyspace";

    /// <summary>The sections of Redis that precede Keyspace. INFO ignores those that it does not have.</summary>
    private static readonly string[] DefaultSections =
        ["server", "clients", "memory", "persistence", "stats", "replication", "cpu", "modules", "errorstats", "cluster"];

    private static readonly string[] AllSections = [.. DefaultSections, "commandstats", "latencystats"];

    /// <param name="session">The script's session.</param>
    /// <param name="info">The port's command.</param>
    /// <param name="request">The script's command.</param>
    /// <param name="reply">An empty destination.</param>
    /// <param name="countKeys">Returns the keyspaces that the user may view.</param>
    public static async Task RunAsync(
        RespSession session, RespCommand info, RespRequest request, RespWriter reply, Func<Task<KeyspaceReport[]>> countKeys)
    {
        HashSet<string> sections = SectionsOf(request.Arguments);
        Task<KeyspaceReport[]>? counting = sections.Remove(Keyspace) ? countKeys() : null;
        StringBuilder text = new();
        if (sections.Count > 0)
        {
            RespRequest others = RespRequest.Build(command =>
            {
                command.Add(info.Name);
                foreach (string section in sections)
                    command.Add(section);
            });
            await info.AsyncHandler!(session, others, new RespWriter(reply.Buffer, isResp3: false)).ConfigureAwait(false);
            text.Append(Encoding.UTF8.GetString(new RespReader(reply.Buffer.Span).Read().Text));
            reply.Buffer.Truncate(0);
        }

        if (counting is not null)
            AppendKeyspaces(text, session.State.Databases, await counting.ConfigureAwait(false));
        reply.Verbatim(text.ToString());
    }

    private static HashSet<string> SectionsOf(CommandArguments arguments)
    {
        HashSet<string> sections = arguments.Count == 1 ? [.. DefaultSections, Keyspace] : [];
        for (int i = 1; i < arguments.Count; i++)
        {
            sections.UnionWith(CommandException.Quote(arguments[i]).ToLowerInvariant() switch
            {
                "default" => [.. DefaultSections, Keyspace],
                "all" or "everything" => [.. AllSections, Keyspace],
                var name => [name],
            });
        }

        return sections;
    }

    private static void AppendKeyspaces(StringBuilder text, IReadOnlyList<string> databases, KeyspaceReport[] reports)
    {
        text.Append(text.Length > 0 ? "\r\n" : "").Append("# Keyspace\r\n");
        foreach ((int index, string keyspace) in databases.Index())
        {
            if (Array.Find(reports, report => report.Name == keyspace) is { Entries: > 0 } found)
                text.Append(CultureInfo.InvariantCulture, $"db{index}:keys={found.Entries},expires={found.WithExpiry},avg_ttl=0\r\n");
        }
    }
}
