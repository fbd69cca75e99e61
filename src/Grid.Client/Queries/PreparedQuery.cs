using Grid.Client.Keyspaces;
using Grid.Formats.Binary;
using Grid.Formats.Operations;
using Grid.Formats.Queries;

namespace Grid.Client.Queries;

/// <summary>A query in the form in which it is sent to the shards.</summary>
/// <param name="Calls">The keyspace.</param>
/// <param name="Options">The options of each request.</param>
/// <param name="Query">The query.</param>
/// <param name="Encoded">Its encoding.</param>
/// <param name="FormatLevel">The format level of the encoding.</param>
internal sealed record PreparedQuery(KeyspaceCalls Calls, CallOptions Options, Query Query, byte[] Encoded, int FormatLevel)
{
    /// <summary>Runs the steps that must come first, and chooses the encoding.</summary>
    /// <remarks>
    /// It uses format level 2 if that is exact. During a rolling upgrade it also does so if the difference is in members that no entry lacks,
    /// or in rules that version 0.2.0 does not have: the time zone of local times, and the case of names.
    /// </remarks>
    /// <exception cref="NotSupportedException">The query exceeds a limit.</exception>
    public static async ValueTask<PreparedQuery> CreateAsync(
        KeyspaceCalls calls, CallOptions options, QueryBuilder builder, CancellationToken token)
    {
        if (builder.Source is { } source)
            builder = builder.Within(await KeyFilterAsync(calls, options, source, token).ConfigureAwait(false));
        Query query = builder.Build();
        if (Level2Format.TryEncode(query) is { } basic && (basic.IsExact || await MustServeAsync(basic).ConfigureAwait(false)))
            return new(calls, options, query, Validated(basic.Encoded), FormatLevels.Commands);
        return new(calls, options, query, Validated(query.Encode()), FormatLevels.Extended);

        async ValueTask<bool> MustServeAsync(Level2Query basic)
        {
            await calls.Dispatcher.OpenAsync(calls.Settings(options).TimeoutMs, token).ConfigureAwait(false);
            if (!await calls.Dispatcher.HasSilosBelowAsync(FormatLevels.Extended, token).ConfigureAwait(false))
                return false;
            Term lacksMember = Term.Or([.. basic.Assumed.Distinct().Select(static field => Term.IsNull(Term.Member(field)))]);
            QueryBuilder lacking = new() { KeyPrefix = builder.KeyPrefix, KeySuffix = builder.KeySuffix, Filter = lacksMember, Limit = 1 };
            return basic.Assumed.Count == 0
                || !await QueryRun.ReadRowsAsync(calls, options, lacking.KeysOnly(), [], token).AnyAsync(token).ConfigureAwait(false);
        }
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
