using System.Buffers;

namespace Grid.Client.Serialization;

/// <summary>Refuses keys, members and fields without a declared encoding if equal ones can have different bytes. Thread-safe.</summary>
/// <remarks>It refuses every value of such a type, because even one in its normal form would miss the entry of an equal one.</remarks>
/// <param name="serialized">The form that writes and reads the values.</param>
/// <param name="remedy">Returns the sentences that name the declarations.</param>
internal sealed class UndeclaredForm<T>(Form<T> serialized, Func<string> remedy) : Form<T>
{
    private static readonly KeyRisks Declared = KeyRisks.Of(typeof(T));

    public override Form<T> Effective => serialized.Effective;

    /// <summary>Returns a form with the check, unless no value can need it.</summary>
    public static Form<T> Around(Form<T> serialized, Func<string> remedy) =>
        typeof(T).IsSealed && Declared.IsNone ? serialized : new UndeclaredForm<T>(serialized, remedy);

    public override void Write(T value, IBufferWriter<byte> destination)
    {
        KeyRisks risks = typeof(T).IsSealed || value is null || value.GetType() == typeof(T) ? Declared : KeyRisks.Of(value.GetType());
        if (risks.IsNone)
        {
            serialized.Write(value, destination);
            return;
        }

        // A codec falls back to JSON for some values, so only the bytes identify the format.
        using StagedWrite staged = new(destination);
        serialized.Write(value, staged.Writer);
        string? risk = Effective switch
        {
            CodecForm<T> when DefaultGridSerializer.IsOrleans(staged.Bytes) => risks.Binary,
            CodecForm<T> or JsonForm<T> { HasDefaultContract: true } => risks.Json,
            _ => risks.Other,
        };
        if (risk is not null)
            throw new NotSupportedException($"its bytes may not identify it as Equals does, because {risk}. {remedy()}");
        staged.Commit();
    }

    public override T Read(ReadOnlySpan<byte> source) => serialized.Read(source);
}
