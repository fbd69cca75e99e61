using System.Runtime.CompilerServices;

namespace Grid.Storage.Collections;

/// <summary>Chooses the smaller of plain text and <see cref="Numerals"/> for the strings of a packed collection's column.</summary>
/// <param name="allowsNumerals">Whether the column may be numeric.</param>
/// <param name="isIndexed">See <see cref="Column.FormatOf"/>.</param>
internal struct PackedColumnPlan(bool allowsNumerals, bool isIndexed)
{
    /// <summary>A shorter column saves too little to pay for its conversion.</summary>
    public const int MinNumericRows = 15;

    private ColumnShape _shape;
    private bool _areNumerals = allowsNumerals;
    private int _width;

    public readonly int Rows => _shape.Count;

    public readonly bool IsNumeric => _areNumerals && Rows >= MinNumericRows && NumericBytes < _shape.Bytes(isIndexed);

    public readonly byte Format => IsNumeric ? (byte)_width : _shape.Format(isIndexed);

    public readonly int Bytes => IsNumeric ? NumericBytes : _shape.Bytes(isIndexed);

    private readonly int NumericBytes => 1 + (_width * Rows);

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public void Add(ReadOnlySpan<byte> text)
    {
        _shape.Add(text.Length);
        Allow(text);
    }

    /// <summary>Makes the choice suit a string that is inserted later.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public void Allow(ReadOnlySpan<byte> text)
    {
        if (!_areNumerals || text.IsEmpty)
            return;
        _areNumerals = Numerals.Fits(text);
        _width = Math.Max(_width, Numerals.WidthOf(text.Length));
    }
}
