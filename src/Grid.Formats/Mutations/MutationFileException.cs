namespace Grid.Formats.Mutations;

/// <summary>Thrown when a mutation file cannot be read.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed class MutationFileException : PayloadException
{
    /// <summary>Creates the exception. <paramref name="offset"/> refers to the uncompressed file.</summary>
    public MutationFileException(PayloadFault fault, string detail, long offset)
        : base(fault, $"Mutation file error at byte {offset}: {detail} ({fault}).", offset)
    {
    }
}
