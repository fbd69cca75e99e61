namespace Grid.Server.Transfer.Rows;

/// <summary>The values of the <c>--format</c> option.</summary>
internal enum FileFormat
{
    Rdb,
    Csv,
    Tsv,
    Jsonl,
}
