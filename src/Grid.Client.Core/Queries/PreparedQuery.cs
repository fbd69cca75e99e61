using Grid.Client.Keyspaces;
using Grid.Client.Operations;
using Grid.Formats.Binary;
using Grid.Formats.Queries;

namespace Grid.Client.Queries;

/// <summary>A query in the form in which it is sent to the shards.</summary>
/// <param name="Calls">The keyspace.</param>
/// <param name="Options">The options of each request.</param>
/// <param name="Query">The query.</param>
/// <param name="Encoded">Its encoding.</param>
internal sealed record PreparedQuery(KeyspaceCalls Calls, CallOptions Options, Query Query, byte[] Encoded)
{
    /// <summary>Runs the steps that must come first, and encodes the query.</summary>
    /// <exception cref="NotSupportedException">The query exceeds a limit.</exception>
    public static async ValueTask<PreparedQuery> CreateAsync(
        KeyspaceCalls calls, CallOptions options, QueryBuilder builder, CancellationToken token)
    {
        if (builder.Source is { } source)
            builder = builder.Within(await KeyFilterAsync(calls, options, source, token).ConfigureAwait(false));
        Query query = builder.Build();
        return new(calls, options, query, Validated(query.Encode()));
    }

    /// <summary>Returns an encoded query if the shards will accept it.</summary>
    /// <exception cref="NotSupportedException">It exceeds a limit.</exception>
    public static byte[] Validated(byte[] encoded)
    {
        try
        {
            Query.Decode(encoded);
            return encoded;
        }
        catch (MalformedException tooLarge)
        {
            throw new NotSupportedException(tooLarge.Message, tooLarge);
        }
    }

    /// <summary>Returns the condition that an entry is among the results that a <c>Take</c> or <c>Skip</c> keeps.</summary>
    private static async Task<Term> KeyFilterAsync(KeyspaceCalls calls, CallOptions options, QueryBuilder source, CancellationToken token)
    {
        CallbackContext.Enter();
        Stack<QueryBuilder> steps = new();
        for (QueryBuilder? step = source; step is not null; step = step.Source)
            steps.Push(step);
        Term kept = Term.True;
        foreach (QueryBuilder step in steps)
        {
            QueryBuilder listed = step.Limit is null ? step with { Offset = 0, Limit = step.Offset } : step;
            listed = step.Source is null ? listed : listed.Within(kept);
            List<QueryRow> rows = await QueryRun.ReadRowsAsync(calls, options, listed.KeysOnly(), [], token)
                .ToListAsync(token).ConfigureAwait(false);
            byte[][] keys = [.. rows.Select(static row => OrderedKey.Of(QueryValue.Of(ValueKind.Text, row.Key)))];
            Term isListed = Term.Test(TermKind.In, Term.Key(FieldType.Text), keys);
            kept = step.Limit is null ? Term.And(kept, Term.Not(isListed)) : isListed;
        }

        return kept;
    }
}
