using System.Collections;
using System.Diagnostics.CodeAnalysis;
using System.Runtime.ExceptionServices;
using Orleans.Serialization.Serializers;

namespace Grid.Client.Serialization.Codecs;

/// <summary>Lets an exception leave a grain although Orleans has no codec for one of its causes.</summary>
/// <remarks>The caller would otherwise get the serializer's error, and would not learn whether its write may have been applied.</remarks>
internal static class ExceptionStandIn
{
    /// <summary>Returns an exception with the same base fields, whose causes can all be serialized.</summary>
    public static Exception ForBaseOf(Exception value, CodecProvider codecs) =>
        CanSerialize(value.InnerException, codecs) ? value : Create(value, value.Message, codecs);

    // The codec of a GridException replaces that exception's own causes.
    private static bool CanSerialize([NotNullWhen(false)] Exception? value, CodecProvider codecs) =>
        value is null
        || (codecs.TryGetCodec(value.GetType()) is not null && (value is GridException || CanSerialize(value.InnerException, codecs)));

    [SuppressMessage("Usage", "CA2201", Justification = "It is never thrown, and every receiver can read this type.")]
    private static Exception Create(Exception value, string message, CodecProvider codecs)
    {
        Exception? cause = value.InnerException;
        if (!CanSerialize(cause, codecs))
            cause = Create(cause, $"{cause.GetType()}: {cause.Message}", codecs);
        Exception standIn = new(message, cause) { HResult = value.HResult };
        foreach (DictionaryEntry entry in value.Data)
            standIn.Data[entry.Key] = entry.Value;
        return value.StackTrace is { } stack ? ExceptionDispatchInfo.SetRemoteStackTrace(standIn, stack) : standIn;
    }
}
