using System.Collections;
using System.Data.Common;

namespace Grid.EntityFrameworkCore.Caching.Lookups;

/// <summary>Presents one row to EF Core as the result of a query.</summary>
internal sealed class RowReader(ColumnValue[] row) : DbDataReader
{
    private int _reads;
    private bool _isClosed;

    public override int Depth => 0;

    public override int FieldCount => row.Length;

    public override bool HasRows => true;

    public override bool IsClosed => _isClosed;

    public override int RecordsAffected => -1;

    public override object this[int ordinal] => GetValue(ordinal);

    public override object this[string name] => GetValue(GetOrdinal(name));

    public override bool Read() => _reads++ == 0;

    public override bool NextResult() => false;

    public override void Close() => _isClosed = true;

    public override string GetName(int ordinal) => row[ordinal].Name;

    public override int GetOrdinal(string name) => Array.FindIndex(row, column => column.Name == name);

    public override Type GetFieldType(int ordinal) => row[ordinal].Type;

    public override string GetDataTypeName(int ordinal) => row[ordinal].Type.Name;

    public override bool IsDBNull(int ordinal) => row[ordinal].Value is null;

    public override object GetValue(int ordinal) => row[ordinal].Value ?? DBNull.Value;

    public override int GetValues(object[] values)
    {
        int count = Math.Min(values.Length, row.Length);
        for (int i = 0; i < count; i++)
            values[i] = GetValue(i);
        return count;
    }

    public override bool GetBoolean(int ordinal) => (bool)GetValue(ordinal);

    public override byte GetByte(int ordinal) => (byte)GetValue(ordinal);

    public override char GetChar(int ordinal) => (char)GetValue(ordinal);

    public override DateTime GetDateTime(int ordinal) => (DateTime)GetValue(ordinal);

    public override decimal GetDecimal(int ordinal) => (decimal)GetValue(ordinal);

    public override double GetDouble(int ordinal) => (double)GetValue(ordinal);

    public override float GetFloat(int ordinal) => (float)GetValue(ordinal);

    public override Guid GetGuid(int ordinal) => (Guid)GetValue(ordinal);

    public override short GetInt16(int ordinal) => (short)GetValue(ordinal);

    public override int GetInt32(int ordinal) => (int)GetValue(ordinal);

    public override long GetInt64(int ordinal) => (long)GetValue(ordinal);

    public override string GetString(int ordinal) => (string)GetValue(ordinal);

    public override long GetBytes(int ordinal, long dataOffset, byte[]? buffer, int bufferOffset, int length) =>
        throw new NotSupportedException("A cached row returns only whole values.");

    public override long GetChars(int ordinal, long dataOffset, char[]? buffer, int bufferOffset, int length) =>
        throw new NotSupportedException("A cached row returns only whole values.");

    public override IEnumerator GetEnumerator() => new DbEnumerator(this);
}
