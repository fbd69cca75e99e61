using Grid.Client.Commands;
using Grid.Client.Keyspaces;
using Grid.Formats.Commands;

namespace Grid.Client;

/// <content>The expiry of single fields. An expired field does not exist, and a hash expires with its last field.</content>
public sealed partial class GridHash<TField, TValue>
{
    private static readonly ReplyParser<bool> OneFlag = OfOneField(Replies.Flag);
    private static readonly ReplyParser<GridExpiry> OneExpiry = OfOneField(Replies.Expiry);
    private static readonly ReplyParser<GridValue<TValue>> OneValue = OfOneField(ValueReplies<TValue>.Optional);

    /// <summary>Adds a field or replaces its value, and sets its time to live. Increments keep the expiry.</summary>
    /// <param name="field">The field.</param>
    /// <param name="value">The value.</param>
    /// <param name="timeToLive">The time to live, from 1 ms to 100 years, rounded up to milliseconds.</param>
    /// <param name="options">The options for this call.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    public ValueTask SetWithExpiryAsync(
        TField field, TValue value, TimeSpan timeToLive, CallOptions options = default, CancellationToken cancellationToken = default)
    {
        CommandBuilder command = AddField(Command("HSETEX"u8).Add("PX"u8).Add(Checks.TimeToLive(timeToLive, nameof(timeToLive))), field);
        return Grow(command.AddElement(FormAt(field), value), Replies.Ok, options, cancellationToken).WithoutResult();
    }

    /// <summary>Sets the time to live of a field.</summary>
    /// <param name="field">The field.</param>
    /// <param name="timeToLive">The time to live, from 1 ms to 100 years, rounded up to milliseconds.</param>
    /// <param name="options">The options for this call.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    /// <returns>True if the field exists.</returns>
    public ValueTask<bool> ExpireFieldAsync(
        TField field, TimeSpan timeToLive, CallOptions options = default, CancellationToken cancellationToken = default)
    {
        CommandBuilder command = Command("HPEXPIRE"u8).Add(Checks.TimeToLive(timeToLive, nameof(timeToLive)));
        return Write(AddField(command, field), OneFlag, null, options, cancellationToken);
    }

    /// <summary>Removes the expiry of a field.</summary>
    /// <param name="field">The field.</param>
    /// <param name="options">The options for this call.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    /// <returns>True if it had an expiry.</returns>
    public ValueTask<bool> PersistFieldAsync(TField field, CallOptions options = default, CancellationToken cancellationToken = default) =>
        Write(AddField(Command("HPERSIST"u8), field), OneFlag, null, options, cancellationToken);

    /// <summary>Reads the expiry time of a field. The expiry of the whole hash is separate, and can be earlier.</summary>
    /// <param name="field">The field.</param>
    /// <param name="options">The options for this call.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    public ValueTask<GridExpiry> GetFieldExpiryAsync(TField field, CallOptions options = default, CancellationToken cancellationToken = default) =>
        Read(AddField(Command("HPEXPIRETIME"u8), field), OneExpiry, Channel, options, cancellationToken);

    /// <summary>Reads the value of a field and sets its time to live, as a sliding expiration does.</summary>
    /// <param name="field">The field.</param>
    /// <param name="timeToLive">The time to live, from 1 ms to 100 years, rounded up to milliseconds.</param>
    /// <param name="options">The options for this call.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    public ValueTask<GridValue<TValue>> GetAndExpireAsync(
        TField field, TimeSpan timeToLive, CallOptions options = default, CancellationToken cancellationToken = default)
    {
        CommandBuilder command = Command("HGETEX"u8).Add("PX"u8).Add(Checks.TimeToLive(timeToLive, nameof(timeToLive)));
        return Write(AddField(command, field), OneValue, FormAt(field), options, cancellationToken);
    }

    /// <summary>Removes a field and returns its value. Of concurrent callers, only one gets it.</summary>
    /// <param name="field">The field.</param>
    /// <param name="options">The options for this call.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    public ValueTask<GridValue<TValue>> GetAndRemoveAsync(
        TField field, CallOptions options = default, CancellationToken cancellationToken = default) =>
        Write(AddField(Command("HGETDEL"u8), field), OneValue, FormAt(field), options, cancellationToken);

    /// <summary>Returns the parser for an array with one element.</summary>
    private static ReplyParser<T> OfOneField<T>(ReplyParser<T> element) => new((ref RespReader reply, object? state) =>
    {
        reply.Read();
        return element.Reader(ref reply, state);
    });

    private CommandBuilder AddField(CommandBuilder command, TField field) => command.Add("FIELDS"u8).Add(1).AddMember(_fields, field);
}
